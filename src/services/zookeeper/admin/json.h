// The JSON of the admin pages.
#pragma once

#include "src/services/zookeeper/admin/figures.h"

namespace cairn::zookeeper::figures {

// A field whose value is JSON already.
log::Field Json(std::string_view key, const std::string& json);
std::string Object(const Fields& fields);
std::string Array(const std::vector<std::string>& items);

// `name` is that of the page.
AdminPage Success(std::string_view name, Fields fields);
AdminPage Failure(int status, std::string_view name, std::string_view why);

}  // namespace cairn::zookeeper::figures
