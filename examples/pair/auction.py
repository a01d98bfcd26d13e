#!/usr/bin/env python3
"""An auction that keeps its state in memory, and knows nothing of Cairn (docs/using/survive.md#cairn-pair).

    cairn pair auction --save-line SAVE -- python3 auction.py
    curl -d 'bid 120' http://127.0.0.1:7000/
"""

import json
import secrets
import sys
import time

# The first line is the saved state, and is empty at the very first start. It needs an answer like any other line.
best = json.loads(input() or '{"amount": 0}')
print("ready")

for line in sys.stdin:
    match line.split():
        case ["SAVE"] if line == "SAVE\n":  # exactly: a client may send similar lines
            print(json.dumps(best))
        case ["bid", amount] if amount.isdecimal() and len(amount) < 19:
            if int(amount) > best["amount"]:
                best = {"amount": int(amount), "time": time.time(), "receipt": secrets.token_hex(8)}
                print("accepted", json.dumps(best))
            else:
                print("too low; the best bid is", best["amount"])
        case ["best"]:
            print(json.dumps(best))
        case _:
            print("say: bid AMOUNT, or: best")
