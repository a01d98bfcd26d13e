# Included by ../CMakeLists.txt.
list(APPEND targets volumes/link.cc volumes/messages.cc)
list(APPEND libraries cairn_volumes_format cairn_volumes_link)
