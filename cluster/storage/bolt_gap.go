package storage

import (
	"encoding/binary"

	"go.etcd.io/bbolt"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// boltLogBucket is where raft-boltdb keeps the entries, each under its index as a big-endian key.
const boltLogBucket = "logs"

// findBoltGap returns the last index that is missing between two entries of a raft-boltdb log, or 0 if none is.
// raft-boltdb cannot list keys, so findBoltGap opens the file itself, and must run before raft-boltdb locks the file.
func findBoltGap(path dirfd.Path) (end uint64, err error) {
	err = recoverPanic(func() error {
		opts := boltOptions(path, bbolt.Options{ReadOnly: true, Timeout: boltLockTimeout})
		db, err := bbolt.Open(opts.Path, 0, opts.BoltOptions)
		if err != nil {
			return err
		}
		defer db.Close()
		return db.View(func(tx *bbolt.Tx) error {
			if bucket := tx.Bucket([]byte(boltLogBucket)); bucket != nil {
				end = lastGapEnd(bucket.Cursor())
			}
			return nil
		})
	})
	return end, classify(path, err)
}

// lastGapEnd returns the last index that is missing between two keys, such as 50 for the keys 13, 14, 51, 52. A flipped
// bit in a key hides an entry too, but also breaks the order, as in 17, 18, 4115, 20. Such damage is no reason to
// delete entries, so the result is 0 unless all keys ascend.
func lastGapEnd(c *bbolt.Cursor) (end uint64) {
	var previous uint64
	for key, _ := c.First(); key != nil; key, _ = c.Next() {
		if len(key) != binary.Size(previous) {
			return 0
		}
		index := binary.BigEndian.Uint64(key)
		if index <= previous {
			return 0
		}
		if previous > 0 && index > previous+1 {
			end = index - 1
		}
		previous = index
	}
	return end
}
