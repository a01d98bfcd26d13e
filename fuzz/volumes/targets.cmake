# Included by ../CMakeLists.txt.
list(APPEND targets volumes/link.cc)
list(APPEND libraries cairn_volumes_link)
