//go:build linux

package main

import (
	"context"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

const (
	pageBytes = 4 << 10
	// diskWatchPause separates the syncs of watchDisk. They are a few percent of those of a busy cluster.
	diskWatchPause = 10 * time.Millisecond
)

func (b *bench) createSyncFile() *os.File {
	f, err := os.Create(filepath.Join(b.TempDir(), "sync"))
	b.must(err)
	return f
}

// syncPage writes and syncs the page of a given number, and returns the milliseconds that it took.
func syncPage(f *os.File, number int64) (float64, error) {
	begin := time.Now()
	if _, err := f.WriteAt(make([]byte, pageBytes), number*pageBytes); err != nil {
		return 0, err
	}
	err := syscall.Fdatasync(int(f.Fd()))
	return time.Since(begin).Seconds() * 1e3, err
}

// syncTime returns the median time of an append and its sync, in milliseconds.
func (b *bench) syncTime() float64 {
	f := b.createSyncFile()
	defer f.Close()
	var all []float64
	for page := range int64(200) {
		took, err := syncPage(f, page)
		b.must(err)
		all = append(all, took)
	}
	return median(all)
}

// watchDisk syncs a file of its own while do runs, and returns the longest sync in milliseconds. That tells a pause of
// the disk, which every server with durable writes must sit out, from a pause of the server.
func (b *bench) watchDisk(do func()) (longest float64) {
	f := b.createSyncFile()
	defer f.Close()
	ctx, stop := context.WithCancel(b.ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() {
		for {
			took, err := syncPage(f, 0)
			longest = max(longest, took)
			if err != nil || ctx.Err() != nil {
				ended <- err
				return
			}
			time.Sleep(diskWatchPause)
		}
	}()
	do()
	stop()
	b.must(<-ended)
	return longest
}
