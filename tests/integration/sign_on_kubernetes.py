#!/usr/bin/env python3
"""awscli and boto3 get temporary keys for a service account of a real kube-apiserver, whose keys need TLS and a login.

The first run installs the server from conda-forge into build/kubernetes, with micromamba.
"""

import argparse
import contextlib

import needs

needs.program("awscli", "/usr/bin/aws")
needs.modules("python3-boto3 python3-cryptography python3-jwt", "boto3", "cryptography", "jwt")

from cluster import Cluster, wait_for
from providers import keys_of_real_clients, trust
from s3_cluster import STEADY_MS, S3Cluster
from sharding_kubernetes import ApiServer, installed


def token_of(server, account, *audiences):
    with contextlib.closing(server.connect()) as connection:
        server.ask(connection, "POST", "namespaces", {"metadata": {"name": "shop"}}, (201, 409))
        accounts = "namespaces/shop/serviceaccounts"
        server.ask(connection, "POST", accounts, {"metadata": {"name": account}}, (201, 409))
        answer = server.ask(connection, "POST", f"{accounts}/{account}/token", {"spec": {"audiences": audiences}})
    return answer["status"]["token"]


def check(server, folder):
    (folder / "own-token").write_text(token_of(server, "cairn"))
    (folder / "password").write_text("secret")
    settings = {"issuer": "https://127.0.0.1", "keys-url": f"https://127.0.0.1:{server.port}/openid/v1/jwks",
                "ca-file": f"{folder}/kubernetes/ca.pem", "bearer-token-file": f"{folder}/own-token",
                "audience": "cairn", "roles-claim": "sub", "roles": {"system:serviceaccount:shop:web": "shop"}}
    with trust(S3Cluster(1, election_ms=STEADY_MS), {"k8s": settings}) as cluster:
        cluster.change_users("grant", "role:shop", "readwrite", "bucket:shop").check_returncode()
        cluster.change_users("close", "--yes", f"--new-password-file={folder}/password").check_returncode()
        for key in keys_of_real_clients(cluster, token_of(server, "web", "cairn")):
            outcomes = [cluster.client(key=key).put(path).outcome() for path in ("shop", "shop/k", "other")]
            assert outcomes == ["200", "200", "403 AccessDenied"], outcomes
        client = cluster.client()
        for outcome, token in (("400 InvalidIdentityToken", token_of(server, "web")),
                               ("403 AccessDenied", token_of(server, "other", "cairn"))):
            answer = client.send(client.sts("AssumeRoleWithWebIdentity", WebIdentityToken=token))
            assert answer.outcome() == outcome, answer


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", help="a kube-apiserver to use instead")
    options, _ = parser.parse_known_args()
    program = options.server or installed({"kube-apiserver": "kubernetes-server"}) / "kube-apiserver"
    with Cluster(1, election_ms=STEADY_MS) as store, ApiServer(program, store, cached=False) as server:
        wait_for(server.ready, "kube-apiserver is ready")
        check(server, store.folder)
    print("a service account gets keys; another account and another audience get none")


if __name__ == "__main__":
    main()
