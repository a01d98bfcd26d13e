# Included by ../CMakeLists.txt.
list(APPEND targets s3/data_port.cc s3/protocol.cc s3/token.cc)
list(APPEND libraries cairn_objects_chain cairn_objects_token cairn_s3_form cairn_s3_protocol)
