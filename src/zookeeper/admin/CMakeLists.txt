# What operators and their monitoring ask: four-letter words and admin pages.
cairn_library(zookeeper_admin SOURCES figures.cc pages.cc words.cc DEPS cairn_etcd_api cairn_http cairn_base absl::str_format)
target_compile_definitions(cairn_zookeeper_admin PRIVATE CAIRN_VERSION="${PROJECT_VERSION}")
cairn_test(zookeeper_admin_test SOURCES admin_test.cc DEPS cairn_zookeeper_admin)
