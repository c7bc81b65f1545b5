package upload_test

import (
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/middle/archive/upload"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func (w *world) listNow(l leader) {
	w.Helper()
	l.RequestListing()
	if !l.Status().Evidence.ListingAsked {
		w.Fatal("the status does not show the request")
	}
	settle()
	if l.Status().Evidence.ListingAsked {
		w.Fatal("the request is still open")
	}
}

func TestListingOnRequestFindsALoss(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.lead(n)
		write(n, 10*time.Second)
		settle()
		before := w.healthy(l)
		for _, name := range w.store.Names("") {
			testenv.Must(w, w.store.Delete(w.Context(), name))
		}
		write(n, time.Second)
		w.listNow(l)
		settle()
		if after := w.healthy(l); after.From.Index <= before.To.Index {
			w.Errorf("the status offers %s, but all up to %s is gone", after.From, before.To)
		}
		w.complete(n)

		w.fail(errors.New("denied"), s3test.List)
		w.listNow(l)
		if !l.Status().Evidence.Unlisted {
			w.Error("the failed listing does not show")
		}
		w.fail(nil)
		time.Sleep(10 * time.Second)
		w.healthy(l)
	})
}

func TestLeaderNoticesAnEmptiedFolder(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.leadWith(upload.New(upload.Config{
			URL: "file:///mnt/archive", Store: w.store,
			Interval: func() time.Duration { return time.Second }, Retention: func() time.Duration { return w.retention },
		}, n, slog.New(slog.DiscardHandler)), n.Elect())
		write(n, 30*time.Second)
		settle()
		before := w.healthy(l)
		write(n, time.Minute)
		if l.Status().Evidence.Listed != before.Evidence.Listed {
			w.Error("a folder that is whole was listed")
		}
		for _, name := range w.store.Names("") {
			testenv.Must(w, w.store.Delete(w.Context(), name))
		}
		write(n, 10*time.Second)
		settle()
		if after := w.healthy(l); after.From.Index <= before.To.Index {
			w.Errorf("the status offers %s, but all up to %s is gone", after.From, before.To)
		}
		w.complete(n)
	})
}

func TestListingOnRequestOnlyLists(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.lead(n)
		time.Sleep(16 * time.Minute) // From here on, a round tidies.
		write(n, time.Minute)
		settle()
		names, requests := w.store.Names(""), w.store.Requests()
		const times = 20
		for range times {
			w.listNow(l)
		}
		if got := w.store.Requests() - requests; got != times || !slices.Equal(names, w.store.Names("")) {
			w.Errorf("%d requests for %d listings, and %d of %d objects", got, times, len(w.store.Names("")), len(names))
		}
		for range 300 { // These take two periods.
			l.RequestListing()
			settle()
		}
		if len(w.store.Names("")) >= len(names) {
			w.Error("the listings have held up the rounds")
		}
	})
}
