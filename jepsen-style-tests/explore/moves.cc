#include "jepsen-style-tests/explore/moves.h"

#include <algorithm>

#include "absl/hash/hash.h"
#include "base/hash64.h"
#include "jepsen-style-tests/explore/useless_mail.h"

namespace conclave::explore {
namespace {

// What the transport must not repeat (raft/core/message.h).
bool ComesOnce(const Mail& mail) {
  const auto* message = std::get_if<raft::Message>(&mail);
  return message != nullptr && std::holds_alternative<raft::ProposeRequest>(message->body);
}

bool IsToBeTold(const Reaction& reaction, Act act) {
  const raft::Output& output = reaction.output;
  return act == Act::kCommand || act == Act::kRead || act == Act::kCrash || act == Act::kWrite ||
         !reaction.sent.empty() || output.append.has_value() || output.role_change.has_value() ||
         !output.apply.empty() || !output.reads_ready.empty() || !output.reads_failed.empty() ||
         !output.proposals_failed.empty() || !output.refused.empty();
}

}  // namespace

size_t Moves::NumbersHash::operator()(const Numbers& numbers) const {
  return Hash64({reinterpret_cast<const char*>(numbers.data()), numbers.size() * sizeof(uint32_t)});
}

size_t Moves::PlaceHash::operator()(const Place& place) const {
  return absl::HashOf(place.member, place.inbox);
}

uint32_t Moves::StartOf(raft::NodeId id) {
  return PlaceOf(members_.Number(NewMember(world_, id)), {});
}

uint32_t Moves::WithoutMail(uint32_t place) { return PlaceOf(places_[place].member, {}); }

uint32_t Moves::PlaceOf(uint32_t member, Numbers inbox) {
  std::erase_if(inbox,
                [&](uint32_t mail) { return IsUseless(world_, members_[member], mails_[mail]); });
  const uint32_t place = places_.Number({member, inboxes_.Number(std::move(inbox))});
  if (place == ways_.size()) ways_.emplace_back();
  return place;
}

uint32_t Moves::WithMail(uint32_t place, uint32_t mail) {
  const auto [known, is_new] = with_mail_.try_emplace({place, mail}, place);
  if (!is_new) return known->second;
  Numbers inbox = inboxes_[places_[place].inbox];
  inbox.insert(std::lower_bound(inbox.begin(), inbox.end(), mail), mail);
  return known->second = PlaceOf(places_[place].member, std::move(inbox));
}

const std::vector<Way>& Moves::From(uint32_t place) {
  if (ways_[place].has_value()) return *ways_[place];
  ways_[place].emplace();
  const Numbers& inbox = inboxes_[places_[place].inbox];
  for (size_t i = 0; i < inbox.size(); ++i) {
    if (i == 0 || inbox[i] != inbox[i - 1]) AddArrival(place, inbox[i]);
  }
  for (Act act : {Act::kWrite, Act::kInstall}) AddWay(place, {act});
  for (size_t i = 0; i < kBoundedActs; ++i) {
    const Act act = static_cast<Act>(i);
    if (act == Act::kRepeat || world_.limit(act) == 0) continue;
    // Commands and reads have names of their own; a change is one of the world's list, and a
    // hand-over names a member.
    uint32_t first = 0;
    uint32_t end = 1;
    if (act == Act::kCommand || act == Act::kRead) end = world_.limit(act);
    if (act == Act::kChange) end = static_cast<uint32_t>(world_.changes.size());
    if (act == Act::kTransfer) {
      first = 1;
      end = static_cast<uint32_t>(world_.members) + 1;
    }
    for (uint32_t which = first; which < end; ++which) AddWay(place, {act, which});
  }
  return *ways_[place];
}

void Moves::AddWay(uint32_t place, const Step& step) {
  const Place from = places_[place];
  const std::optional<uint32_t> move = MoveOf(from.member, step);
  if (!move.has_value()) return;
  ways_[place]->push_back({*move, PlaceOf(moves_[*move].after, inboxes_[from.inbox])});
}

void Moves::AddArrival(uint32_t place, uint32_t mail) {
  const Place from = places_[place];
  const std::optional<uint32_t> move = MoveOf(from.member, {Act::kReceive, mail});
  // What comes to nothing may as well come later.
  if (!move.has_value()) return;
  const uint32_t after = moves_[*move].after;
  const Numbers& before = inboxes_[from.inbox];
  Numbers left = before;
  left.erase(std::lower_bound(left.begin(), left.end(), mail));
  const uint32_t to = PlaceOf(after, std::move(left));
  ways_[place]->push_back({*move, to});
  if (world_.limit(Act::kRepeat) == 0 || ComesOnce(mails_[mail])) return;
  const uint32_t again = PlaceOf(after, before);
  if (again != to) ways_[place]->push_back({*move, again, /*repeat=*/true});
}

std::optional<uint32_t> Moves::MoveOf(uint32_t member, const Step& step) {
  const std::pair key(member, uint64_t{step.which} << 8 | static_cast<uint8_t>(step.act));
  const auto known = known_.find(key);
  if (known != known_.end()) return known->second;
  std::optional<uint32_t>& number = known_[key];
  if (!CanStep(world_, members_[member], step)) return number;
  Move move{.before = member, .after = member, .step = step};
  Reaction reaction = Again(move);
  move.told = IsToBeTold(reaction, step.act);
  move.broken = !reaction.problem.empty();
  for (Mail& mail : reaction.sent) move.sent.push_back(mails_.Number(std::move(mail)));
  const raft::CoreState& core = reaction.after.core;
  move.commit = core.commit;
  move.commit_term = core.log.TermAt(core.commit).value_or(raft::Term(0));
  move.after = members_.Number(std::move(reaction.after));
  const bool matters = move.broken || move.after != member || !move.sent.empty() ||
                       !reaction.output.reads_ready.empty() || !reaction.output.refused.empty();
  if (!matters) return number;
  moves_.push_back(std::move(move));
  number = static_cast<uint32_t>(moves_.size() - 1);
  return number;
}

Reaction Moves::Again(const Move& move) const {
  const Mail* mail = move.step.act == Act::kReceive ? &mails_[move.step.which] : nullptr;
  return TakeStep(world_, members_[move.before], move.step, mail);
}

}  // namespace conclave::explore
