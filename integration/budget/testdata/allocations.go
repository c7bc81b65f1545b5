package main

import (
	"encoding/binary"
	"io"
	"net"
	"os"
	"runtime"
)

// The test adds this file to cmd/redoubt, because the proxy has no command that tells its allocations. One client sends
// the word "allocations", and gets it back with their number. An answer allocates nothing itself.
func init() {
	l, err := net.Listen("tcp", os.Getenv("BUDGET_ADDR"))
	if err != nil {
		panic(err)
	}
	go func() {
		conn, err := l.Accept()
		if err != nil {
			panic(err)
		}
		var stats runtime.MemStats
		word := make([]byte, len("allocations"), len("allocations")+8)
		for {
			if _, err := io.ReadFull(conn, word); err != nil {
				return
			}
			runtime.ReadMemStats(&stats)
			_, _ = conn.Write(binary.BigEndian.AppendUint64(word, stats.Mallocs)) // The next read fails too.
		}
	}()
}
