package resp_test

import "testing"

// While a restore replaces its data, a leader refuses writes at once, and tells the restore's client to wait.
func TestLeaderThatIsLoading(t *testing.T) {
	s := startTwoShards(t)
	s.backend.loading.Store(true)
	expectAll(t, s.Dial(t), `
		SET b 1 => (error) LOADING Redis is loading the dataset in memory
		GET b => (error) LOADING Redis is loading the dataset in memory
		REDOUBT RESTORE STATUS => (error) LOADING Redis is loading the dataset in memory`)
}
