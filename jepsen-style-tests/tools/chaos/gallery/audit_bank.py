"""Checks the accounts of the service no-transaction, which all start at 0. Exits with 0 if they add up, 1 if not, and 2 if there are none."""

import sys

from store_client import Store, decode, prefix

balances = [int(decode(pair["value"])) for pair in Store().retry("kv/range", **prefix("bank/")).get("kvs", ())]
print(f"{len(balances)} accounts add up to {sum(balances)}, expected 0")
sys.exit(2 if not balances else int(sum(balances) != 0))
