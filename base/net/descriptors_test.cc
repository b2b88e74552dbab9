#include "base/net/descriptors.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace conclave::server {
namespace {

// What a member opens at most besides its clients' connections, both engines full.
size_t NeededBesideClients(const DescriptorPlan& plan) {
  constexpr size_t kAnythingElse = 150;
  return static_cast<size_t>(2 * plan.tables_max + plan.value_files_max) + plan.peer_guests_max +
         plan.scrapers_max + kAnythingElse;
}

TEST(Descriptors, WhatTheMemberNeedsIsLeftWhateverClientsDo) {
  size_t ample = 0;
  for (size_t limit = 16; limit <= 1 << 20; limit += limit / 16) {
    const DescriptorPlan plan = DivideDescriptors(limit);
    EXPECT_GE(plan.clients_max, limit / 4) << limit;
    if (!plan.ample) continue;
    ++ample;
    EXPECT_LE(plan.clients_max + NeededBesideClients(plan), limit) << limit;
  }
  EXPECT_GT(ample, 50u);
  EXPECT_TRUE(DivideDescriptors(512).ample);
}

TEST(Descriptors, WithManyTheStoreKeepsAsManyTablesOpenAsItWants) {
  EXPECT_EQ(DivideDescriptors(1 << 20).tables_max, 1536);
  EXPECT_EQ(DivideDescriptors(SIZE_MAX).tables_max, 1536) << "no limit at all";
  EXPECT_GT(DivideDescriptors(1 << 16).clients_max, 60'000u);
  EXPECT_GT(DivideDescriptors(1024).clients_max, 600u);
}

}  // namespace
}  // namespace conclave::server
