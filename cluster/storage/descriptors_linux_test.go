package storage

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// useUpDescriptors keeps the process from opening files until restore is called. Tests that call it cannot be parallel.
func useUpDescriptors(t *testing.T) (restore func()) {
	t.Helper()
	var limit syscall.Rlimit
	testenv.Must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	testenv.Must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}))
	restore = func() { testenv.Must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)) }
	t.Cleanup(restore)
	return restore
}

// TestOperationsWaitForDescriptors checks that each operation that opens a file outlasts a shortage of descriptors.
func TestOperationsWaitForDescriptors(t *testing.T) {
	const entries = 100 // they fill several segments
	newSink := func(d *Dir) (raft.SnapshotSink, error) { return d.Snapshots().Create(1, 2, 1, testConf, 1, nil) }
	// Each case prepares an operation, and returns the part that runs without descriptors.
	for name, prepare := range map[string]func(*testing.T, *Dir) func() error{
		"identity": func(_ *testing.T, d *Dir) func() error {
			return func() error { return d.SetClusterID("c1") }
		},
		"segment rotation": func(_ *testing.T, d *Dir) func() error {
			return func() error {
				err := d.Log().StoreLog(&raft.Log{Index: entries + 1, Term: 1, Data: make([]byte, d.opts.SegmentBytes)})
				// The rotation runs in the background. Waiting for its lock would stop virtual time.
				time.Sleep(2 * descriptorPollInterval)
				return errors.Join(err, d.Log().StoreLog(entry(entries+2, 1)))
			}
		},
		"first sync of a segment": func(t *testing.T, d *Dir) func() error {
			testenv.Must(t, d.Log().DeleteRange(entries, entries)) // starts a new segment
			return func() error { return d.Log().StoreLog(entry(entries, 1)) }
		},
		"truncation": func(t *testing.T, d *Dir) func() error {
			snapshot(t, d, entries, 1, nil)
			return func() error { return d.Log().DeleteRange(1, entries-1) }
		},
		"start of a snapshot": func(_ *testing.T, d *Dir) func() error {
			return func() error {
				sink, err := newSink(d)
				if err != nil {
					return err
				}
				return sink.Cancel()
			}
		},
		"end of a snapshot": func(t *testing.T, d *Dir) func() error {
			sink, err := newSink(d)
			testenv.Must(t, err)
			return sink.Close
		},
		"list of snapshots": func(_ *testing.T, d *Dir) func() error {
			return func() error { _, err := d.Snapshots().List(); return err }
		},
		"reading a snapshot": func(t *testing.T, d *Dir) func() error {
			id := snapshot(t, d, 1, 1, []byte("state"))
			return func() error { _, err := readState(d, id); return err }
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			o := testOptions(tempDir(t), LogWAL)
			d := mustOpen(t, o)
			fill(t, d, 1, entries, 1)
			op := prepare(t, d)
			synctest.Wait()

			restore := useUpDescriptors(t)
			done := make(chan error, 1)
			go func() { done <- op() }()
			synctest.Wait()
			restore()
			if len(done) > 0 {
				t.Fatalf("did not wait for a descriptor: %v", <-done)
			}
			testenv.Must(t, errors.Join(<-done, d.Err(), d.Close()))
			mustOpen(t, o)
		})
	}
}

func TestLastingShortageOfDescriptorsFailsTheDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := mustOpen(t, testOptions(tempDir(t), LogWAL))
		useUpDescriptors(t)
		wantIs(t, d.SetClusterID("c1"), syscall.EMFILE)
		wantIs(t, d.Err(), ErrFailed)
	})
}
