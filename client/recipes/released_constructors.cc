// Constructors that programs linked against the shared library of 437198c call. The headers now
// define them inline (see InlineHoldOptions), so this file declares the classes again, with the
// same fields, only to export the symbols. It must not include election.h or locks.h.
#include <string>
#include <utility>

#include "conclave/hold.h"

#pragma GCC visibility push(default)
namespace conclave {

#define CONCLAVE_RELEASED_CONSTRUCTOR(Class)                         \
  class Class {                                                      \
    Class(Client client, std::string name, HoldOptions options);     \
    Client client_;                                                  \
    std::string name_;                                               \
    HoldOptions options_;                                            \
  };                                                                 \
  Class::Class(Client client, std::string name, HoldOptions options) \
      : client_(std::move(client)), name_(std::move(name)), options_(std::move(options)) {}

CONCLAVE_RELEASED_CONSTRUCTOR(Election)
CONCLAVE_RELEASED_CONSTRUCTOR(Mutex)
CONCLAVE_RELEASED_CONSTRUCTOR(RwMutex)

class Semaphore {
  Semaphore(Client client, std::string name, int places, HoldOptions options);
  Client client_;
  std::string name_;
  [[maybe_unused]] int places_;
  HoldOptions options_;
};
Semaphore::Semaphore(Client client, std::string name, int places, HoldOptions options)
    : client_(std::move(client)),
      name_(std::move(name)),
      places_(places),
      options_(std::move(options)) {}

}  // namespace conclave
#pragma GCC visibility pop
