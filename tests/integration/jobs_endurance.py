#!/usr/bin/env python3
"""./x endurance --jobs: many random local jobs, each compared with a plain reference."""

import argparse
import random

from jobs_reference import check_local_job


def main():
    parser = argparse.ArgumentParser(prog="./x endurance --jobs", description=__doc__)
    parser.add_argument("--count", type=int, default=1000, help="how many jobs (default: 1000)")
    parser.add_argument("--seed", type=int, default=random.randrange(10 ** 9), help="of the first job")
    options = parser.parse_args()
    for seed in range(options.seed, options.seed + options.count):
        check_local_job(seed)
    print(f"{options.count} jobs from seed {options.seed} equal the reference")


if __name__ == "__main__":
    main()
