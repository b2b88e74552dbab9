"""Users who are known by the certificates of their connections."""

from e2e.compat.differential.steps import Case, ctl

ADA = "--cert {ada} --key {ada_key}"

CASES = [
    Case(
        "certificates name users",
        [
            ctl("user add root:p"),
            ctl("user add ada --no-password"),
            ctl("user add bob:p"),
            ctl("role add dev"),
            ctl("role grant-permission dev readwrite app/ --prefix"),
            ctl("user grant-role ada dev"),
            ctl("auth enable"),
            ctl("put secret 1"),
            ctl("user list"),
            ctl(f"put app/a 1 {ADA}"),
            ctl(f"get app/ --prefix {ADA}"),
            ctl(f"get secret {ADA}"),
            ctl(f"user list {ADA}"),
            ctl(f"user get ada {ADA}"),
            ctl("get app/a --cert {nobody} --key {nobody_key}"),
            ctl("user list --cert {nobody} --key {nobody_key}"),
            ctl(f"get secret --user root:p {ADA}"),  # who signs in is that user
            ctl("get app/a --user bob:p"),
            ctl(f"get app/a --user ada:p {ADA}"),
            ctl(f"get app/a --user bob:wrong {ADA}"),
            ctl("auth disable"),
            ctl("get secret --cert {nobody} --key {nobody_key}"),
        ],
        via="follower",
        certified=True,
    ),
]
