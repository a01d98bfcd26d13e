cairn_library(sim_stripes SOURCES site.cc workload.cc DEPS cairn_sim cairn_objects_chain cairn_objects_manager)
cairn_plug_in(cairn-sim cairn_sim_stripes)

cairn_seeds(stripes 8 48 --stripes)
