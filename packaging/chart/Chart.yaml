apiVersion: v2
name: cairn
description: Keys, objects, files, databases and jobs that survive crashes
type: application
version: 0.3.0
kubeVersion: ">=1.25.0-0"
