"""Pay 1 to the shop 20 times. Both accounts change together, however many agents pay at once."""

import foxmq
from arguments import connect, name

MINE, SHOP = f"account/{name}", "account/shop"


def pay(accounts: foxmq.Values) -> foxmq.Writes:
    balances = {account: int(payload or 100) for account, payload in accounts.items()}  # a new account has 100
    balances[MINE] -= 1
    balances[SHOP] += 1
    return {account: str(balance) for account, balance in balances.items()}


with connect() as client:
    for paid in range(1, 21):
        client.transact([MINE, SHOP], pay)
        print(name, "has paid", paid)
