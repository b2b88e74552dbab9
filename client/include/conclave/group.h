// Service registration. A process joins a group under an ID of its choice, with a value such as its
// address, and leaves when it exits. Threads and common errors are described in client.h.
//
//   auto member = conclave::Group(client, "services/mail").Join("host7", "10.0.0.7:25").Wait();
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/hold.h"

#pragma GCC visibility push(default)
namespace conclave {

namespace core {
class Membership;
}

// A registration in a group. It registers again after a lost session. Movable.
class Member {
 public:
  // For the library.
  Member(std::shared_ptr<core::Membership> membership, Client client);
  Member(Member&& other) noexcept;
  // Ends the previous registration, as the destructor does.
  Member& operator=(Member&& other) noexcept;
  // Leaves the group. Blocks until the store confirms that, for a second at most.
  ~Member();

  // Returns the member's key, NAME/ID.
  const std::string& key() const;
  // Writes a new value, which later registrations use too, even if this write fails.
  Future<void> SetValue(std::string_view value) const;
  // Leaves the group, and completes once the key is deleted. After a timeout the client retries.
  Future<void> Leave() const;

 private:
  std::optional<Client> client_;
  std::shared_ptr<core::Membership> membership_;
};

// The processes that are registered under one name.
class Group {
 public:
  // Does no I/O and cannot fail.
  Group(Client client, std::string name, SessionOptions options = {});

  // Registers this process and returns its membership. AlreadyExists: the ID is in use.
  // NotFound: the new lease expired before the key could be written.
  Future<Member> Join(std::string_view id, std::string_view value) const;
  // Returns the members' pairs. To follow them, watch or cache Keys::Prefix(NAME + "/").
  Future<std::vector<KeyValue>> Members() const;

 private:
  Client client_;
  std::string name_;
  SessionOptions options_;
};

}  // namespace conclave
#pragma GCC visibility pop
