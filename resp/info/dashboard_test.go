package info

import (
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/resp/stats"
)

func TestSlowCallsKeepTheSlowestAndTheNewest(t *testing.T) {
	var log stats.CommandLog
	for i := range int64(100) { // The oldest is the slowest.
		log.Add(stats.LogEntry{Value: 100 - i}, [][]byte{[]byte("GET")}, 128)
	}
	var got []int64
	for _, call := range SlowCalls(&log) {
		got = append(got, call.Micros)
	}
	if want := []int64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 91, 92, 93, 94, 95, 96, 97, 98, 99, 100}; !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestSlowCallIsNotCutWithinACharacter(t *testing.T) {
	var log stats.CommandLog
	log.Add(stats.LogEntry{}, [][]byte{[]byte("a" + strings.Repeat("é", 100))}, 1)
	calls := SlowCalls(&log)
	if want := "a" + strings.Repeat("é", 63) + "... (74 more bytes)"; len(calls) != 1 || calls[0].Args[0] != want {
		t.Errorf("got %v", calls)
	}
}
