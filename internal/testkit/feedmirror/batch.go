package feedmirror

import (
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Batch is a reply of FEED READ.
type Batch struct {
	Position string
	Complete bool
	Records  []Record
}

// ParseBatch reads a reply of FEED READ that is neither null nor an error.
func ParseBatch(reply respclient.Value) (Batch, error) {
	if len(reply.Elems) != 3 {
		return Batch{}, fmt.Errorf("not a reply of FEED READ: %.200s", fmt.Sprint(reply))
	}
	b := Batch{Position: reply.Elems[0].Str, Complete: reply.Elems[1].Int == 1}
	for _, entry := range reply.Elems[2].Elems {
		r, err := Parse(entry)
		if err != nil {
			return b, err
		}
		b.Records = append(b.Records, r)
	}
	return b, nil
}

// ID returns the ID up to which the reader has come with this batch.
func (b Batch) ID() string {
	id, _, _ := strings.Cut(b.Position, "/")
	return id
}
