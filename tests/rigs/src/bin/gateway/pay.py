"""Pays through the generated client until the input is closed. Each payment is made twice."""

import json
import select
import sys
import time
import uuid

import httpx
from bank_client import AuthenticatedClient
from bank_client.api.default import wallet_pay
from bank_client.models import Receipt, WalletPayBody

bank = AuthenticatedClient(sys.argv[1], token="python")
paid = failures = 0


def pay(key: str, cents: int = 7):
    global failures
    while True:
        try:
            answer = wallet_pay.sync(client=bank, body=WalletPayBody(cents), idempotency_key=key)
            if isinstance(answer, Receipt) or answer.status not in (503, 504) or answer.handled == "yes":
                return answer
        except (httpx.TransportError, json.JSONDecodeError):  # An error of the proxy is no JSON.
            pass
        failures += 1
        time.sleep(0.02)


declined = pay("too much", cents=10**6)
assert declined.error.over_limit.limit == 999_999, declined
while not select.select([sys.stdin], [], [], 0)[0]:
    key = str(uuid.uuid4())
    paid += 1
    for receipt in [pay(key), pay(key)]:
        assert receipt == Receipt(number=paid, total=7 * paid), (paid, receipt)
print([paid, failures])
