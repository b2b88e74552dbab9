// Uses the part of the test kit that release 0a9ce963 added. Do not adapt it to later changes.
#include <conclave/testing/fake.h>

#include "jepsen-style-tests/e2e/compat/released/expect.h"

int main() {
  const conclave::testing::Fake fake;
  released::Must(fake.Connect({}, conclave::Namespace("team/")).Put("key", "1").Wait());
  EXPECT(released::Must(fake.Connect().Get("team/key").Wait()));
}
