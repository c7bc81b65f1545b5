package rdb_test

import (
	"bytes"
	"fmt"
	"log"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// This writes a file with one set, and reads it back.
func Example() {
	var file bytes.Buffer
	w := rdb.NewWriter(&file)
	w.Database(0, 1, 0)
	w.Key("colours", rdb.Set, 0)
	w.Set(2, slices.Values([]string{"red", "blue"}))
	if _, err := w.Close(); err != nil {
		log.Fatal(err)
	}

	r, err := rdb.NewReader(&file)
	if err != nil {
		log.Fatal(err)
	}
	for {
		record, err := r.Next()
		if err != nil {
			log.Fatal(err)
		}
		switch record.Op {
		case rdb.Key:
			// In a file with other types, record.Type says which method reads the value.
			for member := range r.Elements() {
				fmt.Printf("%s has %s\n", record.Name, member)
			}
		case rdb.End:
			return
		}
	}
	// Output:
	// colours has red
	// colours has blue
}
