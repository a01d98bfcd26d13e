"""boto3 in the process of a test. Import it after needs.modules has found boto3."""

import contextlib
import os

import boto3
import botocore.config

from cluster import PATIENCE_S

# Nothing of this machine's own AWS setup counts.
for name in [name for name in os.environ if name.startswith("AWS_")]:
    del os.environ[name]
os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)


def boto_client(url, key, attempts=10, authority=None, service="s3"):
    """Use it as a context. `authority` is the file that checks the certificate of an https URL."""
    config = botocore.config.Config(retries={"total_max_attempts": attempts}, read_timeout=PATIENCE_S, proxies={})
    return contextlib.closing(boto3.client(service, "us-east-1", endpoint_url=url, aws_access_key_id=key.id,
                                           aws_secret_access_key=key.secret, config=config, verify=authority,
                                           aws_session_token=getattr(key, "token", None)))
