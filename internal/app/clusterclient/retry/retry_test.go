package retry

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

func reply(text string) error { return fmt.Errorf("node: %w", respclient.ReplyError(text)) }

func TestJudge(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	for want, errs := range map[Verdict][]error{
		Lasting: {
			nil, errors.New("TRYAGAIN"), reply("ERR no"), reply("OOM full"), reply("BUSYKEY exists"), reply("NOPERM no"),
			context.Canceled, &net.OpError{Op: "remote error", Err: io.EOF}, Final(io.EOF), NotYet(nil),
		},
		NotApplied: {
			reply("READONLY x"), reply("CLUSTERDOWN x"), reply("TRYAGAIN x"), reply("LOADING x"), reply("NOREPLICAS x"),
			reply("MISCONF x"), reply("MASTERDOWN x"), reply("BUSY x"), reply("MOVED 1 a:1"), reply("ASK 1 a:1"),
			reply("REDIRECT a:1"), reply("EXECABORT Transaction discarded because of: READONLY x"), refused,
			NotYet(errors.New("soon")),
		},
		Unknown: {
			reply("UNKNOWN x"), io.EOF, fmt.Errorf("node: %w", io.ErrUnexpectedEOF), context.DeadlineExceeded,
			&net.OpError{Op: "read", Err: syscall.ECONNRESET}, NotYet(io.EOF), Unsure(errors.New("lost")),
			errors.Join(refused, reply("UNKNOWN x")),
		},
	} {
		for _, err := range errs {
			if got := Judge(err); got != want {
				t.Errorf("%v: verdict %d, want %d", err, got, want)
			}
		}
	}
}

func TestLoop(t *testing.T) {
	soon, lasting := reply("TRYAGAIN x"), reply("ERR no")
	for name, tc := range map[string]struct {
		loop    Loop
		results []error // The last one repeats.
		tries   int
		want    error
		verdict Verdict
	}{
		"passes":              {Loop{Patience: time.Second}, []error{soon, soon, nil}, 3, nil, Lasting},
		"lasts":               {Loop{Patience: time.Second}, []error{soon, lasting}, 2, lasting, Lasting},
		"unknown write":       {Loop{Patience: time.Second}, []error{io.EOF, nil}, 1, io.EOF, Unknown},
		"unknown read":        {Loop{Patience: time.Second, Idempotent: true}, []error{io.EOF, nil}, 2, nil, Lasting},
		"patience":            {Loop{Patience: time.Second}, []error{soon}, 11, ErrGaveUp, NotApplied},
		"tries":               {Loop{Tries: 3}, []error{soon}, 3, soon, NotApplied},
		"progress":            {Loop{Tries: 2}, []error{soon, ErrProgress, soon}, 4, ErrGaveUp, NotApplied},
		"unknown, then not":   {Loop{Tries: 2, Idempotent: true}, []error{io.EOF, soon}, 2, soon, Unknown},
		"the context ends it": {Loop{Patience: Forever, Pause: 25 * time.Second}, []error{soon}, 3, context.Canceled, Lasting},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer time.AfterFunc(time.Minute, cancel).Stop()
			tries := 0
			err := tc.loop.Run(ctx, func() error {
				tries++
				return tc.results[min(tries, len(tc.results))-1]
			})
			if tries != tc.tries || !errors.Is(err, tc.want) || Judge(err) != tc.verdict {
				t.Errorf("%s: %d tries, verdict %d: %v", name, tries, Judge(err), err)
			}
		})
	}
}

func TestFollow(t *testing.T) {
	replies := map[string]error{"a:1": reply("MOVED 1 b:1"), "b:1": reply("ASK 1 :2"), "c:1": reply("MOVED 1 c:1")}
	var path []errcode.Redirect
	send := func(to errcode.Redirect) error {
		path = append(path, to)
		return replies[to.Addr]
	}
	err := Follow("a:1", send)
	if want := []errcode.Redirect{{Addr: "a:1"}, {Addr: "b:1"}, {Addr: "b:2", Asking: true}}; err != nil || !slices.Equal(path, want) {
		t.Errorf("went to %v: %v", path, err)
	}
	if err := Follow("c:1", send); Judge(err) != NotApplied {
		t.Errorf("a circle ends with %v", err)
	}
}
