// Services on npm's etcd3. The argument names the service, and FIXED=1 selects its corrected twin.
const { randomUUID } = require("node:crypto");
const { readFileSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { Etcd3 } = require("etcd3");

const { env } = process;
const fixed = env.FIXED === "1";
const hosts = env.CONCLAVE_ENDPOINTS.split(",");
const routes = new Map();
let nextRevision; // undefined if the routes must be listed

function connect() {
  hosts.push(hosts.shift());
  return new Etcd3({
    hosts: [...hosts],
    credentials: env.ETCDCTL_CACERT && {
      rootCertificate: readFileSync(env.ETCDCTL_CACERT),
      certChain: readFileSync(env.ETCDCTL_CERT),
      privateKey: readFileSync(env.ETCDCTL_KEY),
    },
    defaultCallOptions: (call) => (call.isStream ? {} : { deadline: Date.now() + 2000 }),
    grpcOptions: { "grpc.max_reconnect_backoff_ms": 1000, "grpc.keepalive_time_ms": 10000, "grpc.keepalive_timeout_ms": 2000 },
  });
}

function show() {
  console.log("cache", JSON.stringify(Object.fromEntries(routes)));
}

// Follows the routes until the watch fails. Lists them at the start and after a compaction, and only the twin then drops the old entries.
async function cache(client) {
  if (nextRevision === undefined) {
    const listed = await client.getAll().prefix("routes/").exec();
    if (fixed) routes.clear();
    for (const pair of listed.kvs) routes.set(`${pair.key}`, `${pair.value}`);
    nextRevision = Number(listed.header.revision) + 1;
    console.log("listed the routes");
    show();
  }
  const watcher = client.watch().prefix("routes/").startRevision(`${nextRevision}`).watcher();
  await new Promise((_, reject) => {
    const connecting = setTimeout(reject, 3000, new Error("cannot create the watch: timed out"));
    watcher.on("connected", () => clearTimeout(connecting));
    watcher.on("disconnected", reject);
    watcher.on("error", (error) => {
      nextRevision = undefined;
      reject(error);
    });
    watcher.on("data", ({ events }) => {
      for (const { type, kv } of events) {
        if (type === "Delete") routes.delete(`${kv.key}`);
        else routes.set(`${kv.key}`, `${kv.value}`);
        nextRevision = Number(kv.mod_revision) + 1;
      }
      show();
    });
  }).finally(() => watcher.removeAllListeners().on("error", () => {}));
}

// Appends orders to a numbered log, and drops an order after an error. The twin records each order's ID in the same transaction.
async function orders(client) {
  for (;;) {
    const id = randomUUID();
    await client.stm({ retries: 10 }).transact(async (transaction) => {
      if (fixed) {
        if (await transaction.get(`placed/${id}`).string()) return;
        await transaction.put(`placed/${id}`).value("yes");
      }
      const number = ((await transaction.get("last-order").number()) || 0) + 1;
      await transaction.put("last-order").value(number);
      await transaction.put(`orders/${number}`).value(id);
    });
    await sleep(300);
  }
}

async function main() {
  for (;;) {
    const client = connect();
    await { cache, orders }[process.argv[2]](client).catch((error) => console.error(error.message));
    client.close();
    await sleep(200);
  }
}

main();
