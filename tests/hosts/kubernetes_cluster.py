"""Kubernetes with one node. Its control plane and DNS run beside the test, and keep their objects in Cairn.

That Cairn also serves S3, as a place for backups outside of the cluster under test."""

import json
import os
import pathlib
import secrets
import subprocess
import sys

import base
import docker_machine
import holder
import load
from docker_machine import PROGRAMS, output

sys.path.append(str(base.ROOT / "tests/integration"))

from certificates import Authority, openssl

PODS, SERVICES = "10.1.0.0/16", "10.2.0.0/24"
GATES = {"KubeletInUserNamespace": True}
CONTAINERD = """version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:latest"
disable_cgroup = true
disable_apparmor = true
disable_hugetlb_controller = true
restrict_oom_score_adj = true
cni = {bin_dir = "/usr/lib/cni"}
"""
# host-local counts upwards, so each new pod gets a new address.
NETWORK = {"cniVersion": "1.0.0", "name": "pods", "plugins": [{
    "type": "bridge", "isDefaultGateway": True, "hairpinMode": True, "ipam": {"type": "host-local", "subnet": PODS}}]}
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "featureGates": GATES,
    "cgroupsPerQOS": False, "enforceNodeAllocatable": [], "localStorageCapacityIsolation": False, "failSwapOn": False,
    "evictionHard": {"memory.available": "0%"}, "imageGCHighThresholdPercent": 100, "resolvConf": "",
    "clusterDNS": [holder.ADDRESS], "clusterDomain": "cluster.local", "runtimeRequestTimeout": "10m",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"}}
PROXY = {"apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration", "featureGates": GATES,
         "clientConnection": {"kubeconfig": "/etc/kubeconfig"}, "clusterCIDR": PODS,
         "conntrack": {"maxPerCore": 0, "tcpEstablishedTimeout": "0s", "tcpCloseWaitTimeout": "0s"}}
# Without the controller for nodes, a slow machine evicts no pod.
CONTROLLERS = ("statefulset,job,serviceaccount,endpointslice,garbagecollector,namespace,disruption,"
               "persistentvolume-binder,pvc-protection")
# The times are kubeadm's: a member may get the old address of another one for 30 s.
COREFILE = """.:53 {{
    bind {address}
    kubernetes cluster.local in-addr.arpa {{
        kubeconfig {config} test
        ttl 30
    }}
    cache 30
}}"""


class Kubernetes:
    """Its processes end with the test."""

    def __init__(self, folder: pathlib.Path, node: docker_machine.Machine):
        self.folder, self.node, self.volumes = folder / "kubernetes", node, 0
        self.authority, self.config = Authority(self.folder), self.folder / "kubeconfig"
        self.s3_key = ("BACKUPS", secrets.token_hex(16))
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "KUBECONFIG": str(self.config),
                            "GOGC": "400"}

    def start(self, cairn: pathlib.Path, images: pathlib.Path) -> None:
        self.start_control_plane(cairn)
        self.start_node(images)
        holder.shell(f"""ip route add {PODS} via "$1"; ip route add {SERVICES} via "$1"
                         echo nameserver {holder.ADDRESS} >/run/resolv.conf
                         mount --bind /run/resolv.conf /etc/resolv.conf""", self.node.address)

    def spawn(self, program: pathlib.Path, *arguments: str) -> None:
        with open(self.folder / f"{program.name}.log", "w") as log:
            subprocess.Popen([program, *arguments], cwd=self.folder, env=self.environment, stdout=log, stderr=log)

    def start_control_plane(self, cairn: pathlib.Path) -> None:
        token = secrets.token_hex(16)
        self.authority.sign("server", f"IP:{holder.ADDRESS}")
        openssl("genrsa", "-out", "accounts.key", "2048", folder=self.folder)
        (self.folder / "tokens").write_text(f"{token},admin,1,system:masters\n")
        (self.folder / "s3.secret").write_text(self.s3_key[1])
        (self.folder / "Corefile").write_text(COREFILE.format(address=holder.ADDRESS, config=self.config))
        self.config.touch(0o600)
        self.config.write_text(json.dumps({
            "clusters": [{"name": "test", "cluster": {"server": f"https://{holder.ADDRESS}:6443",
                                                      "certificate-authority": "ca.pem"}}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}], "current-context": "test"}))
        self.spawn(cairn, "server", f"--listen-s3-urls=http://{holder.ADDRESS}:9000",
                   f"--s3-initial-key={self.s3_key[0]}", "--s3-initial-secret-file=s3.secret")
        self.spawn(PROGRAMS / "kube-apiserver", f"--advertise-address={holder.ADDRESS}",
                   "--etcd-servers=http://127.0.0.1:2379", f"--service-cluster-ip-range={SERVICES}",
                   "--tls-cert-file=server.pem", "--tls-private-key-file=server.key", "--token-auth-file=tokens",
                   "--service-account-key-file=accounts.key", "--service-account-signing-key-file=accounts.key",
                   "--service-account-issuer=https://127.0.0.1", "--kubelet-preferred-address-types=InternalIP",
                   "--disable-admission-plugins=TaintNodesByCondition", "--enable-priority-and-fairness=false")
        load.until(lambda: self.kubectl("get", "--raw=/readyz"), "the API server is ready")
        light = (f"--kubeconfig={self.config}", "--leader-elect=false", "--secure-port=0")
        self.spawn(PROGRAMS / "kube-controller-manager", *light, f"--controllers={CONTROLLERS}")
        self.spawn(PROGRAMS / "kube-scheduler", *light)
        self.spawn(PROGRAMS / "coredns")

    def start_node(self, images: pathlib.Path) -> None:
        node = self.node
        for path, text in {"kubeconfig": self.config.read_text(), "ca.pem": (self.folder / "ca.pem").read_text(),
                           "containerd/config.toml": CONTAINERD, "cni/net.d/pods.conflist": json.dumps(NETWORK),
                           "kubelet.json": json.dumps(KUBELET), "proxy.json": json.dumps(PROXY)}.items():
            node.write(f"/etc/{path}", text)
        node.start("containerd")
        load.until(lambda: node.run("ctr", "version"), "containerd answers")
        with open(images) as archive:
            node.run("ctr", "--namespace=k8s.io", "images", "import", "-", stdin=archive)
        node.start("kubelet", "--config=/etc/kubelet.json", "--kubeconfig=/etc/kubeconfig", f"--node-ip={node.address}")
        load.until(lambda: self.kubectl("wait", "--for=condition=Ready", f"node/{node.name}"), "the node is ready")
        node.start("kube-proxy", "--config=/etc/proxy.json")

    def kubectl(self, *arguments, **options) -> str:
        return output(PROGRAMS / "kubectl", *arguments, env=self.environment, **options)

    def helm(self, *arguments, **options) -> str:
        return output(PROGRAMS / "helm", *arguments, env=self.environment, **options)

    def create(self, *objects: dict) -> None:
        self.kubectl("create", "--validate=false", "--filename=-",
                     input=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))

    def forget_connections(self) -> None:
        """Breaks the test's open connections to Services, and lets the node forget the failed ones.

        The node remembers a connection to a deleted pod for two minutes. A client that picks the same source port
        meanwhile is sent to that pod again, and gets `No route to host` from a healthy Service."""
        entries = ("--dst-nat", f"--orig-src={holder.ADDRESS}")

        def forget() -> None:
            if self.node.run("conntrack", "--dump", *entries):  # deleting nothing is an error
                self.node.run("conntrack", "--delete", *entries)
        # conntrack also gives up if an entry expires while it deletes the others.
        load.until(forget, "the node has forgotten the connections")

    def add_volumes(self, count: int) -> None:
        """Offers empty volumes. None is used again after its claim is deleted."""
        names = [f"volume-{number}" for number in range(self.volumes, self.volumes + count)]
        self.volumes += count
        self.node.run("mkdir", "-p", *(f"/var/lib/volumes/{name}" for name in names))
        here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [self.node.name]}]}
        self.create(*({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": {
            "capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"],
            "local": {"path": f"/var/lib/volumes/{name}"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}}}}
            for name in names))
