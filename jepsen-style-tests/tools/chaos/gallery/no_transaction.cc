// Mistake: a transfer is two separate writes. Readers see money missing between them, and it stays
// missing if the process is killed there. The fix makes both writes one transaction.
#include <chrono>
#include <iostream>
#include <map>
#include <string>
#include <thread>

#include <services.h>

namespace gallery {

void NoTransaction(const Process& process) {
  using namespace std::chrono_literals;
  const conclave::Client& client = process.client;
  const std::string accounts = "bank/" + process.name + "/";  // each copy has its own
  const std::string from = accounts + "checking";
  const std::string to = accounts + "savings";
  while (true) {
    std::this_thread::sleep_for(20ms);
    const auto read = client.List(conclave::Keys::Prefix(accounts)).Wait();
    if (!read.ok()) continue;
    std::map<std::string, int> balances;
    for (const conclave::KeyValue& pair : read->pairs) balances[pair.key] = std::stoi(pair.value);
    const conclave::Op debit = conclave::PutOp(from, std::to_string(balances[from] - 1));
    const conclave::Op credit = conclave::PutOp(to, std::to_string(balances[to] + 1));

    conclave::Txn transfer;
    if (process.fixed) {
      transfer.Then(debit);
    } else if (!client.Commit(conclave::Txn().Then(debit)).Wait().ok()) {
      continue;
    }
    std::this_thread::sleep_for(200ms);  // the work
    transfer.Then(credit);
    if (client.Commit(transfer).Wait().ok()) std::cout << "savings: " << credit.value << "\n";
  }
}

}  // namespace gallery
