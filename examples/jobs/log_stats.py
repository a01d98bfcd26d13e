#!/usr/bin/env python3
"""A mapper for `-reducer aggregate`: figures from the access logs of Apache or nginx, for each day."""

import datetime
import functools
import re
import sys

# The common log format, with which the combined one begins.
REQUEST = re.compile(rb'(?P<client>\S+) \S+ .*? \[(?P<day>\d\d/\w{3}/\d{4}):[^]]*\] '
                     rb'"(?:[^"\\]|\\.)*" (?P<status>\d{3}) (?P<size>\d+|-)')


@functools.cache
def iso_date(day: bytes) -> bytes:
    return datetime.datetime.strptime(day.decode(), "%d/%b/%Y").date().isoformat().encode()


def figures(request: re.Match[bytes]) -> bytes:
    day = iso_date(request["day"])
    size = b"0" if request["size"] == b"-" else request["size"]
    return b"".join([b"LongValueSum:%s requests\t1\n" % day,
                     b"LongValueSum:%s status %s\t1\n" % (day, request["status"]),
                     b"LongValueSum:%s bytes\t%s\n" % (day, size),
                     b"UniqValueCount:%s clients\t%s\n" % (day, request["client"])])


def main() -> None:
    for line in sys.stdin.buffer:
        if request := REQUEST.match(line):
            sys.stdout.buffer.write(figures(request))
        else:
            print("reporter:counter:Logs,Unreadable lines,1", file=sys.stderr)


if __name__ == "__main__":
    main()
