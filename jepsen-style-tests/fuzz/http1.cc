// What a client says in HTTP/1. What it hears must not depend on how the network cuts its bytes.
#include <string>

#include "base/check.h"
#include "jepsen-style-tests/fuzz/front_end.h"
#include "jepsen-style-tests/fuzz/target.h"

namespace conclave::fuzz::http1 {
namespace {

// Without the interim answers, which only who has not sent the body yet needs.
std::string Answers(FrontEnd& front_end, std::string_view bytes, size_t step) {
  constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";
  std::string heard = front_end.Hear(bytes, step);
  for (size_t at = 0; (at = heard.find(kContinue, at)) != std::string::npos;) {
    heard.erase(at, kContinue.size());
  }
  return heard;
}

void Run(std::string_view input) {
  static FrontEnd* const front_end = new FrontEnd;
  const size_t step = TakeByte(&input);
  CHECK(Answers(*front_end, input, 0) == Answers(*front_end, input, step + 1));
}

std::vector<std::string> Seeds() {
  const std::string post = "\x05POST /a%20b?c HTTP/1.1\r\nHost: [::1]:2\r\n";
  return {
      "\x01GET /a HTTP/1.1\r\nHost: a\r\n\r\nGET /b?c HTTP/1.1\r\nHost: a\r\n\r\n",
      "\x02GET http://a:1/b HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
      post + "Content-Length: 4\r\nExpect: 100-continue\r\n\r\nbody",
      post + "Transfer-Encoding: chunked\r\n\r\n3;x=y\r\nabc\r\n0\r\n\r\n",
      post + "Connection: close\r\nOrigin: http://b\r\n\r\n",
  };
}

const AddTarget added({.name = "http1", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::http1
