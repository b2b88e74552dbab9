#include "server/config/same_urls.h"

#include <arpa/inet.h>
#include <netdb.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "server/config/url.h"

namespace conclave::server {
namespace {

// The usual form of an IP address; empty if `host` is none.
std::string UsualAddress(const std::string& host) {
  for (const int family : {AF_INET, AF_INET6}) {
    unsigned char address[sizeof(in6_addr)];
    char text[INET6_ADDRSTRLEN];
    if (inet_pton(family, host.c_str(), address) == 1) {
      return inet_ntop(family, address, text, sizeof(text));
    }
  }
  return "";
}

std::vector<std::string> AskSystem(const std::string& name) {
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;  // else each address comes three times
  addrinfo* found = nullptr;
  if (::getaddrinfo(name.c_str(), nullptr, &hints, &found) != 0) return {};
  std::vector<std::string> addresses;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    char text[NI_MAXHOST];
    if (::getnameinfo(one->ai_addr, one->ai_addrlen, text, sizeof(text), nullptr, 0,
                      NI_NUMERICHOST) == 0) {
      addresses.emplace_back(text);
    }
  }
  ::freeaddrinfo(found);
  return addresses;
}

// Returns the name that reverse DNS has for an IP address, or an empty string.
std::string AskSystemForName(const std::string& address) {
  addrinfo hints = {};
  hints.ai_flags = AI_NUMERICHOST;
  addrinfo* found = nullptr;
  if (::getaddrinfo(address.c_str(), nullptr, &hints, &found) != 0) return {};
  char text[NI_MAXHOST];
  const int error =
      ::getnameinfo(found->ai_addr, found->ai_addrlen, text, sizeof(text), nullptr, 0, NI_NAMEREQD);
  ::freeaddrinfo(found);
  return error == 0 ? text : "";
}

// A URL in the form in which equal ones have equal texts, but for names.
struct Place {
  std::string text;
  Url url;
  bool named = false;  // its host is a name
};

Place PlaceOf(const std::string& text) {
  absl::StatusOr<Url> url = ParseUrl(text);
  if (!url.ok() || url->IsUnix()) return {text, {}, false};
  if (url->host == "localhost") url->host = "127.0.0.1";
  const std::string address = UsualAddress(url->host);
  for (char& c : url->host) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  if (!address.empty()) url->host = address;
  return {url->ToString(), *url, address.empty()};
}

std::vector<Place> PlacesOf(const std::vector<std::string>& texts) {
  std::vector<Place> places;
  for (const std::string& text : texts) places.push_back(PlaceOf(text));
  return places;
}

std::vector<std::string> AddressesOfPlace(const Place& place, HostNames& names) {
  return place.named ? names.AddressesOf(place.url.host) : std::vector{place.url.host};
}

bool IsSamePlace(const Place& a, const Place& b, HostNames& names) {
  if (a.text == b.text) return true;
  if (!a.named && !b.named) return false;
  if (a.url.scheme != b.url.scheme || a.url.port != b.url.port) return false;
  const std::vector<std::string> others = AddressesOfPlace(b, names);
  const std::vector<std::string> own = AddressesOfPlace(a, names);
  return std::any_of(own.begin(), own.end(), [&](const std::string& address) {
    return std::find(others.begin(), others.end(), address) != others.end();
  });
}

// Takes out of both what `same` holds together, one for one.
template <typename Same>
void Match(std::vector<Place>& a, std::vector<Place>& b, const Same& same) {
  std::erase_if(a, [&](const Place& place) {
    const auto found =
        std::find_if(b.begin(), b.end(), [&](const Place& other) { return same(place, other); });
    if (found == b.end()) return false;
    b.erase(found);
    return true;
  });
}

}  // namespace

HostNames::HostNames() : ask_(AskSystem) {}

const std::vector<std::string>& HostNames::AddressesOf(const std::string& name) {
  const auto known = known_.find(name);
  return known != known_.end() ? known->second : known_.emplace(name, ask_(name)).first->second;
}

std::string HostNames::Unresolved() const {
  std::vector<std::string> without;
  for (const auto& [name, addresses] : known_) {
    if (addresses.empty()) without.push_back(name);
  }
  if (without.empty()) return "";
  return fmt::format(" (cannot resolve {})", fmt::join(without, ", "));
}

bool SameUrls(const std::vector<std::string>& a, const std::vector<std::string>& b,
              HostNames& names) {
  if (a.size() != b.size()) return false;
  std::vector<Place> left = PlacesOf(a);
  std::vector<Place> right = PlacesOf(b);
  Match(left, right, [](const Place& x, const Place& y) { return x.text == y.text; });
  Match(left, right, [&](const Place& x, const Place& y) { return IsSamePlace(x, y, names); });
  return left.empty();
}

// A name without its domain, or one that no longer leads to the address, may be another machine's.
std::vector<std::string> WithOtherSpellings(std::vector<std::string> urls, HostNames names,
                                            const NameOfAddress& name_of) {
  std::map<std::string, std::string> name_by_address;
  const auto add = [&urls](Url url, const std::string& host) {
    url.host = host;
    if (std::ranges::count(urls, url.ToString()) == 0) urls.push_back(url.ToString());
  };
  for (const std::string& text : std::vector(urls)) {
    const absl::StatusOr<Url> url = ParseUrl(text);
    if (!url.ok() || url->IsUnix()) continue;
    for (const std::string& address : names.AddressesOf(url->host)) {
      add(*url, address);
      if (!name_by_address.contains(address)) name_by_address[address] = name_of(address);
      const std::string& name = name_by_address[address];
      if (!name.empty() && std::ranges::count(names.AddressesOf(name), address) != 0) {
        add(*url, name);
      }
    }
  }
  return urls;
}

std::vector<std::string> WithOtherSpellings(std::vector<std::string> urls) {
  return WithOtherSpellings(std::move(urls), HostNames(), AskSystemForName);
}

}  // namespace conclave::server
