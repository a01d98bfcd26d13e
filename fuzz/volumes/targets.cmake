# Included by ../CMakeLists.txt.
list(APPEND targets volumes/client_file.cc volumes/link.cc volumes/messages.cc)
list(APPEND libraries cairn_client_file cairn_volumes_format cairn_volumes_link)
