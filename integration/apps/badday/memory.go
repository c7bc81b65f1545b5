package main

import (
	"fmt"
	"strconv"
)

// memoryBound is what makes a server refuse writes.
type memoryBound interface {
	// exhaust makes the memory full, in such a way that removing a backlog of that size ends this.
	exhaust(backlogBytes int)
	// makeRoom does what an operator would, without touching the backlog.
	makeRoom()
}

// maxmemory is that setting on each node, of which the first leads.
type maxmemory []*client

// exhaust goes well below what is used, because Redis also counts buffers that come and go.
func (m maxmemory) exhaust(backlogBytes int) { m.set(m[0].memory("used_memory") - backlogBytes/4) }

func (m maxmemory) makeRoom() { m.set(0) }

func (m maxmemory) set(bytes int) {
	for _, c := range m {
		c.do("CONFIG", "SET", "maxmemory", strconv.Itoa(bytes))
	}
}

// memoryLimit returns a limit whose budget a large backlog fills for the most part.
func memoryLimit(backlogBytes int) int { return 2*backlogBytes + 192<<20 }

// budget is the memory budget. It cannot be set, so ballast takes up what the backlog leaves of it.
type budget struct {
	*client
	ballast []string
}

const (
	ballastBytesMin = 256 << 10
	ballastBytesMax = 8 << 20
)

func (b *budget) exhaust(int) {
	limit := b.memory("maxmemory_budget")
	for {
		free := limit - b.memory("used_memory")
		if free < 0 || b.isFull() {
			return
		}
		key := fmt.Sprint("ballast:", len(b.ballast))
		b.ballast = append(b.ballast, key)
		b.do("SETRANGE", key, strconv.Itoa(min(free+ballastBytesMin, ballastBytesMax)), "x")
	}
}

func (b *budget) makeRoom() {
	for _, key := range b.ballast {
		b.do("DEL", key)
	}
}
