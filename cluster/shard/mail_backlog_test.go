package shard

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b mailBacklog
		expect := func(what string, received, after, last uint64) {
			t.Helper()
			if batch, wait := b.Next(received, 250); wait != nil || batch.After != after || batch.Last() != last {
				t.Errorf("%s: the batch goes from %d to %d", what, batch.After, batch.Last())
			}
		}
		_, wait := b.Next(0, 250)
		for serial := range uint64(5) {
			b.Add(serial+1, mailMessage{Encoded: make([]byte, 100)})
		}
		<-wait
		expect("a new receiver", 0, 0, 2)
		expect("the rest", 4, 4, 5)

		time.Sleep(mailKeepFor / 2)
		b.Add(6, mailMessage{Encoded: make([]byte, 1000)})
		time.Sleep(mailKeepFor/2 + time.Second)
		expect("the first have expired", 0, 5, 6)
		b.Add(9, mailMessage{})
		expect("a snapshot has skipped some", 6, 8, 9)
		b.SetLast(12)
		expect("a snapshot has skipped the last", 9, 12, 12)

		large := make([]byte, BytesMax/2)
		for serial := range uint64(4) {
			b.Add(13+serial, mailMessage{Encoded: large})
		}
		expect("too many bytes", 12, 14, 15)
	})
}
