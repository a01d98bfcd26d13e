# What operators and their monitoring ask: four-letter words and admin pages.
cairn_library(zookeeper_admin
  SOURCES admin_server.cc figures.cc json.cc own_session.cc pages.cc restore.cc tree_pages.cc words.cc
  DEPS cairn_zookeeper_api cairn_zookeeper_backup cairn_zookeeper_filling cairn_boost_json cairn_http absl::str_format)
target_compile_definitions(cairn_zookeeper_admin PRIVATE CAIRN_VERSION="${PROJECT_VERSION}")
cairn_test(zookeeper_admin_test SOURCES admin_test.cc DEPS cairn_zookeeper_admin)
