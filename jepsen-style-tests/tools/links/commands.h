// What conclave-links is told, one JSON object a line, and what it answers. On the
// relay's lane.
//
// {"do":"add","member":"m0","clients":[P,Q],"peers":[R,S]}
//     takes connections at port P for Q, where the member listens, and at R for S. Also
//     "zookeeper", "programs" and "client"; each is optional. See Relay::AddPort
// {"do":"process","member":"m0","pid":12}
//     that is the member from now on. See Relay::SetProcess
// {"do":"link","from":"m0","to":"m1","cut":true}
//     also "delay_ms", "bytes_per_s", "lost_permille" and, towards "clients", "loses_answers";
//     what is left out stays as it is
// {"do":"program","name":"worker-1","session":34,"cut":true}
//     also "disconnected", "loses_answers" and "partitioned"; what is left out is false. See
//     Relay::SetProgram
// {"do":"take_impact","name":"worker-1"}
//     answers with "cut", "disconnected", "lost_answers", "partitioned", "blackholed" and, in
//     base64, "unanswered". See Relay::TakeImpact
// {"do":"use","name":"worker-1"}
//     answers with "latest" and, by member, "unused_ms". See Relay::UseOf
// {"do":"blackhole","name":"worker-1"}
//     see Relay::Blackhole
// {"do":"observe","members":{"m0":[CERT,KEY,IS_CA]},"client_keys":[KEY]}
//     with the files that terminating TLS needs, which may be none. See Relay::Observe
// {"do":"take_requests"}
//     answers with "requests", each [program, seconds, name, writes, changed, revision, is_lost]
// {"do":"set_trap","programs":["worker-1"],"pattern":"Put *","action":"hold-answer"}
//     also "changed". The other actions are "hold-request" and "lose-answer". See Trap
// {"do":"sprung_trap"}
//     answers with "sprung", which is null or [program, name]
// {"do":"clear_trap"}
// {"do":"reset","member":"m0"}
// {"do":"heal"}
#pragma once

#include <string>
#include <string_view>

#include "jepsen-style-tests/tools/links/relay.h"

namespace conclave::links {

// {"ok":true}, or {"ok":false,"error":"..."}. What was answered with true is in force.
std::string Obey(std::string_view line, Relay* relay);

}  // namespace conclave::links
