package resp_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// hugeBackend has so much data that reading all of it lasts until the test ends.
type hugeBackend struct {
	resp.Backend
	reading chan struct{}
	end     <-chan struct{}
}

func (b *hugeBackend) Reload() error {
	b.reading <- struct{}{}
	<-b.end
	return nil
}

func (b *hugeBackend) Digest() (uint64, string) {
	_ = b.Reload()
	return 0, ""
}

func TestCloseDoesNotWaitForADigest(t *testing.T) {
	t.Parallel()
	backend := &hugeBackend{reading: make(chan struct{}), end: t.Context().Done()}
	s := resptest.StartWith(t, func(o *resp.Options) {
		backend.Backend = o.Backend
		o.Backend = backend
	}, "enable-debug-command yes")
	s.SetTimeouts(100 * time.Millisecond)
	for _, call := range []string{"REDOUBT DIGEST", "DEBUG DIGEST", "DEBUG RELOAD"} {
		send(t, s.Dial(t), strings.Fields(call)...)
		<-backend.reading
	}
	s.Close(time.Hour)
}
