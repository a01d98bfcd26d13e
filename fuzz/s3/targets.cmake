# Included by ../CMakeLists.txt.
list(APPEND targets s3/protocol.cc)
list(APPEND libraries cairn_s3_protocol)
