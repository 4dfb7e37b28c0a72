// Package differential sends the same seeded random requests to Consul 1.7.3 and to SuperCluster, and compares
// the statuses, bodies, indexes and DNS answers. accepted_test.go lists every difference that is allowed.
//
// It contains only tests, and does not link the server. SUPERCLUSTER_SEED_SCALE multiplies the number of seeds. Each
// seed is a subtest with its own two processes: -run TestDifferential_Consul/^7$ -v repeats one and logs its writes.
//
// acl_sequence_test.go has the tag full. It changes and ends tokens in every way, and then uses them.
// scenarios_test.go uses the same client for what one Consul server cannot show: replicas, a restore, and routing.
package differential
