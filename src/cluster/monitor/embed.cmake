# cmake -DFILES=a;b -DOUTPUT=page_files.cc -P embed.cmake: writes the function of page_files.h.
set(code "#include \"src/cluster/monitor/page_files.h\"\n\nstd::string_view cairn::monitor::PageFile(std::string_view name) {\n")
foreach(path ${FILES})
  get_filename_component(name ${path} NAME)
  file(READ ${path} content)
  string(APPEND code "  if (name == \"${name}\") return R\"embedded(${content})embedded\";\n")
endforeach()
file(WRITE ${OUTPUT} "${code}  return {};\n}\n")
