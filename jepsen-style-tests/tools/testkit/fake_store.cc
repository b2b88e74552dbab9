#include "jepsen-style-tests/tools/testkit/fake_store.h"

#include <utility>

namespace conclave::testing {

FakeStore::FakeStore() {
  lane_.Await([this](Task ready) {
    member_ = std::make_unique<LoneMember>(&lane_, &lane_, std::move(ready));
    network_ = std::make_unique<LocalNetwork>(&lane_, &member_->methods());
  });
  served_since_ = lane_.Now();
}

FakeStore::~FakeStore() {
  lane_.Run([this] {
    network_.reset();
    // Tasks may hold what is the member's.
    lane_.Clear();
    member_.reset();
  });
}

}  // namespace conclave::testing
