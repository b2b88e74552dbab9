// Mistake: the process reads a counter and writes it back plus one, and so overwrites an increment
// that another process made in between. The fix writes only if the key is unchanged, and otherwise
// reads again. Client::Update has this loop built in.
#include <chrono>
#include <iostream>
#include <string>
#include <thread>
#include <utility>

#include <services.h>

namespace gallery {

void ReadModifyWrite(const Process& process) {
  using namespace std::chrono_literals;
  while (true) {
    const auto read = process.client.Get("visits").Wait();
    std::this_thread::sleep_for(100ms);  // the work
    if (!read.ok()) continue;
    const auto& pair = *read;
    const int visits = pair ? std::stoi(pair->value) + 1 : 1;

    conclave::Txn write;
    if (process.fixed) write.If(pair ? conclave::Unchanged(*pair) : conclave::Absent("visits"));
    write.Then(conclave::PutOp("visits", std::to_string(visits)));
    const auto written = process.client.Commit(std::move(write)).Wait();
    if (written.ok() && written->succeeded) std::cout << "counted visit " << visits << "\n";
  }
}

}  // namespace gallery
