"""The API as JSON over HTTP. Where 3.4 answers an error by another status or page than 3.7, the step says so."""

from e2e.compat.differential.http_steps import Post, b64
from e2e.compat.differential.steps import Case, Meant, ctl

FILL = [ctl("put k v1"), ctl("put k v2"), ctl("put r/1 a"), ctl("put r/2 b"), ctl("put r/3 c")]
R_PREFIX = f'"key":"{b64("r/")}","range_end":"{b64("r0")}"'

K = b64("k")


def later(post: Post, says: str) -> Meant:
    return Meant(post, says, "as since 3.6")


CASES = [
    Case(
        "keys",
        FILL
        + [
            Post("/v3/kv/range", f'{{"key":"{K}"}}'),
            Post("/v3beta/kv/range", f'{{"key":"{K}"}}'),
            Post("/v3/kv/range", f"{{{R_PREFIX}}}"),
            Post("/v3/kv/range", f'{{"key":"{b64("r/")}","rangeEnd":"{b64("r0")}","limit":2,"sortOrder":"DESCEND"}}'),
            Post("/v3/kv/range", f'{{{R_PREFIX},"limit":"1","sort_order":2,"sort_target":"VALUE"}}'),
            Post("/v3/kv/range", f'{{{R_PREFIX},"count_only":true}}'),
            Post("/v3/kv/range", f'{{"key":"{K}","revision":"{{rev+1}}"}}'),
            Post("/v3/kv/range", '{"key":"AA==","range_end":"AA==","keys_only":true}'),
            Post("/v3/kv/range", f'{{"key":"{b64("absent")}"}}'),
            Post("/v3/kv/put", f'{{"key":"{K}","value":"{b64("v3")}","prev_kv":true}}'),
            Post("/v3/kv/put", '{"key":"//8=","value":"AP8="}'),
            later(Post("/v3/kv/range", '{"key":"__8"}'), '^200 (.*\n)*.*"mod_revision"'),
            Post("/v3/kv/deleterange", f'{{{R_PREFIX},"prev_kv":true}}'),
            Post("/v3/kv/deleterange", f'{{"key":"{b64("absent")}"}}'),
            Post("/v3/kv/range", '{"key":"AA==","range_end":"AA=="}'),
        ],
    ),
    Case(
        "transactions",
        FILL
        + [
            Post(
                "/v3/kv/txn",
                f'{{"compare":[{{"key":"{K}","result":"EQUAL","target":"VALUE","value":"{b64("v2")}"}}],'
                f'"success":[{{"request_put":{{"key":"{K}","value":"{b64("v3")}"}}}},{{"requestRange":{{{R_PREFIX}}}}}],'
                '"failure":[]}',
            ),
            Post(
                "/v3/kv/txn",
                f'{{"compare":[{{"key":"{K}","result":1,"target":"VERSION","version":"9"}}],'
                f'"failure":[{{"request_delete_range":{{"key":"{K}"}}}},{{"request_txn":{{}}}}]}}',
            ),
            Post("/v3/kv/txn", f'{{"success":[{{"request_put":{{"key":"{K}"}}}},{{"request_put":{{"key":"{K}"}}}}]}}'),
            Post("/v3/kv/txn", '{"success":[{}]}'),
            Post("/v3/kv/txn", "{}"),
        ],
        via="follower",
    ),
    Case(
        "errors",
        FILL
        + [
            Post("/v3/kv/range", "{}"),
            Post("/v3/kv/range"),
            Post("/v3/kv/put", f'{{"key":"{K}","lease":"77"}}'),
            Post("/v3/kv/range", f'{{"key":"{K}","revision":"1000000000000"}}'),
            Post("/v3/kv/compaction", '{"revision":"{rev+2}"}'),
            Post("/v3/kv/range", f'{{"key":"{K}","revision":"{{rev+1}}"}}'),
            Post("/v3/lease/revoke", '{"ID":"77"}'),
            Post("/v3/kv/put", f'{{"key":"{K}","value":"{"YWFh" * (512 << 10)}"}}', heed_words=False),
            Post("/v3/kv/range", '{"key":"!!"}', heed_words=False),
            Post("/v3/kv/range", '{"key":5}', heed_words=False),
            Post("/v3/kv/range", '{"limit":"ten"}', heed_words=False),
            Post("/v3/kv/range", '{"key":', heed_words=False),
            Post("/v3/kv/range", f'{{"key":"{K}"}} and more'),
            Post("/v3/kv/range", f'{{"key":"{K}","new":[{{"a":1}}]}}'),
            later(Post("/v3/nothing", "{}"), r'^404 application/json\n(.*\n)*.*"code": 5'),
            later(Post("/v3/kv/range/", "{}"), r'^404 application/json\n(.*\n)*.*"code": 5'),
            later(Post("/v3/kv/range", method="GET"), r'^501 application/json\n(.*\n)*.*"code": 12'),
            Post("/v2/keys", method="GET"),
        ],
    ),
    Case(
        "leases",
        [
            Post("/v3/lease/grant", '{"TTL":"600","ID":"77"}'),
            later(Post("/v3/lease/grant", '{"TTL":600,"ID":77}'), "^400 "),
            Post("/v3/kv/put", f'{{"key":"{K}","value":"{K}","lease":77}}'),
            Post("/v3/lease/keepalive", '{"ID":"77"}'),
            Post("/v3/lease/keepalive", '{"ID":"77"}{"ID":"78"}'),
            Post("/v3/lease/leases"),
            Post("/v3/kv/lease/leases", "{}"),
            Post("/v3/kv/lease/revoke", '{"ID":"77"}'),
            Post("/v3/kv/lease/timetolive", '{"ID":"77","keys":true}'),
            Post("/v3/kv/range", f'{{"key":"{K}"}}'),
        ],
    ),
    Case(
        "watches",
        FILL
        + [
            Post("/v3/watch", f'{{"create_request":{{"key":"{K}","start_revision":"{{rev+2}}","prev_kv":true}}}}', lines=2),
            Post("/v3/watch", f'{{"create_request":{{{R_PREFIX},"start_revision":"{{rev+5}}"}}}}', lines=2),
            Post("/v3/watch", f'{{"create_request":{{"key":"{K}"}}}} {{"create_request":{{"key":"{K}"}}}}', lines=2),
            ctl("del k"),
            Post("/v3/watch", f'{{"createRequest":{{"key":"{K}","startRevision":"{{rev+6}}"}}}}', lines=2),
            ctl("compact {rev+5}"),
            Post("/v3/watch", f'{{"create_request":{{"key":"{K}","start_revision":"{{rev+1}}"}}}}', lines=2),
        ],
    ),
    Case(
        "members",
        [
            Post("/v3/cluster/member/list"),
            Post("/v3/cluster/member/remove", '{"ID":"5"}'),
            later(Post("/v3/maintenance/alarm", "{}"), '"header"'),
            Post("/v3/maintenance/defragment", "{}"),
            later(Post("/v3/maintenance/hashkv", "{}"), '"hash": <own>'),
        ],
    ),
    Case(
        "users",
        FILL
        + [
            Post("/v3/auth/user/add", '{"name":"root","password":"p"}'),
            Post("/v3/auth/user/add", '{"name":"ada","password":"a"}'),
            later(Post("/v3/auth/user/add", '{"name":"ada","password":"a"}'), "^400 "),
            Post("/v3/auth/role/add", '{"name":"reader"}'),
            Post("/v3/auth/role/grant", f'{{"name":"reader","perm":{{"permType":"READ","key":"{K}"}}}}'),
            Post("/v3/auth/role/get", '{"role":"reader"}'),
            Post("/v3/auth/user/grant", '{"user":"root","role":"root"}'),
            Post("/v3/auth/user/grant", '{"user":"ada","role":"reader"}'),
            Post("/v3/auth/user/list"),
            Post("/v3/auth/enable", "{}"),
            Post("/v3/kv/range", f'{{"key":"{K}"}}'),
            Post("/v3/auth/authenticate", '{"name":"ada","password":"wrong"}'),
            Post("/v3/auth/authenticate", '{"name":"ada","password":"a"}', saves={"token": '"token": ?"([^"]+)"'}),
            Post("/v3/kv/range", f'{{"key":"{K}"}}', {"Authorization": "{token}"}),
            Post("/v3/kv/range", f'{{"key":"{K}"}}', {"Grpc-Metadata-Token": "{token}"}),
            Post("/v3/kv/put", f'{{"key":"{K}"}}', {"Authorization": "{token}"}),
            Post("/v3/kv/range", f'{{"key":"{K}"}}', {"Authorization": "nobody.1"}),
        ],
    ),
]
