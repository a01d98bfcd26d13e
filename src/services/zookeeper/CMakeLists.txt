foreach(folder tree client machine backup api import admin config wiring)
  add_subdirectory(${folder})
endforeach()

# No simulator runs this code.
if(CAIRN_SANITIZE AND PROJECT_IS_TOP_LEVEL)
  cairn_optimize_little(cairn_zookeeper_admin cairn_zookeeper_backup cairn_zookeeper_filling cairn_zookeeper_service)
endif()
