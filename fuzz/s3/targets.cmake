# Included by ../CMakeLists.txt.
list(APPEND targets s3/data_port.cc s3/protocol.cc)
list(APPEND libraries cairn_objects_chain cairn_s3_protocol)
