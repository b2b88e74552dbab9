// The commands of `config` that have a file of their own. config_commands.cc lists them all. One
// thread.
#pragma once

#include <memory>

#include "client/ctl/command.h"

namespace conclave::ctl {

std::unique_ptr<Command> MakeConfigApply();     // apply.cc
std::unique_ptr<Command> MakeConfigDelete();    // delete.cc
std::unique_ptr<Command> MakeConfigGrant();     // grant.cc
std::unique_ptr<Command> MakeConfigList();      // list.cc
std::unique_ptr<Command> MakeConfigValidate();  // validate.cc

std::unique_ptr<Command> MakeConfigEdit();     // edit.cc
std::unique_ptr<Command> MakeConfigPublish();  // publish.cc
std::unique_ptr<Command> MakeConfigConduct();  // rollout.cc
std::unique_ptr<Command> MakeConfigResume();
std::unique_ptr<Command> MakeConfigReader();  // service_reader.cc
std::unique_ptr<Command> MakeConfigRender();  // render.cc
std::unique_ptr<Command> MakeConfigSchema();  // schema.cc
std::unique_ptr<Command> MakeConfigSet();     // set.cc
std::unique_ptr<Command> MakeConfigStatus();  // status.cc
std::unique_ptr<Command> MakeConfigWatch();   // watch.cc

}  // namespace conclave::ctl
