// Answers HTTP requests on the port in its argument with 200 while it leads.
// After an error it campaigns again, as the library's documentation advises. With FIXED=1 it exits.
const http = require("node:http");
const { Etcd3 } = require("etcd3");

const fixed = process.env.FIXED === "1";
const name = `${process.env.CONCLAVE_PROGRAM} ${process.pid}`;
const client = new Etcd3({
  hosts: process.env.CONCLAVE_ENDPOINTS.split(","),
  grpcOptions: { "grpc.max_reconnect_backoff_ms": 1000 },
});
const election = client.election("job", 5);
let campaigns = 0;
let leads = false;

function join() {
  const number = ++campaigns;
  console.log(`campaign ${number} started`);
  const campaign = election.campaign(name);
  campaign.on("elected", () => {
    console.log(`campaign ${number} won`);
    leads = true;
  });
  campaign.on("error", (error) => {
    console.log(`campaign ${number} failed: ${error.message}`);
    if (fixed) process.exit(1);
    leads = false;
    setTimeout(join, 5000);
  });
}

// A campaign whose watch is cancelled by a compaction hangs without an error, which blocks all other copies.
async function exitIfStuck() {
  if (leads || (await election.leader().catch(() => undefined)) !== name) return;
  setTimeout(() => leads || process.exit(2), 2000);
}

if (fixed) setInterval(exitIfStuck, 2000);
http.createServer((_, response) => response.writeHead(leads ? 200 : 503).end()).listen(process.argv[2], "127.0.0.1");
join();
