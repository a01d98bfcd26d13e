# What members do for the cluster while they lead.
cairn_library(leader
  SOURCES auto_compactor.cc comparison_question.cc comparison_round.cc leader_members.cc lease_duties.cc
    state_comparison.cc
  DEPS cairn_alarm cairn_background cairn_lease cairn_membership cairn_version cairn_replica cairn_mvcc cairn_base)

cairn_test(leader_test
  SOURCES auto_compactor_test.cc comparison_round_test.cc leader_members_test.cc
  DEPS cairn_leader cairn_etcd_state cairn_env_sim)
