// Package testseed provides the seed of random tests. The seed is fixed by default, so that the result
// of a test depends only on the code. The environment variable TEST_SEED changes it:
//
//	TEST_SEED=42 go test ./fsm              # this seed
//	TEST_SEED=fresh go test -count=1 ./fsm  # a new seed for each package
//
// Without -count=1, "go test" may print the cached result of an earlier fresh seed.
package testseed
