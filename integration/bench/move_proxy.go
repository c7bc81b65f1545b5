//go:build linux

package main

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"sync"
)

// These describe the protocol between nodes (docs/internals/FORMATS.md).
const (
	prefixBytes        = 5
	messageHeaderBytes = 3
	purposeOffset      = prefixBytes + messageHeaderBytes + 1
	purposeShard       = 5
	messageAccept      = 3

	frameLengthBytes = 4
	methodOffset     = 5
	frameHeaderBytes = 14
	methodPull       = 64
	methodExchange   = 68
)

// shardProxy stands in front of the peer ports. It controls the traffic between shards, and passes on the rest.
type shardProxy struct {
	// intercept sees the payload of each message that advances a move, and delays that message until it returns.
	intercept func(payload []byte)
	// partition is locked while nothing passes between the shards. Connections then stall, as if packets were dropped.
	partition sync.RWMutex
}

// relay returns as soon as one connection ends, so a delayed message is lost if either node dies.
func (p *shardProxy) relay(caller, node net.Conn) {
	start, err := readMore(caller, nil, purposeOffset+1)
	if err != nil {
		return
	}
	relay := func(to io.Writer, from io.Reader) { _, _ = io.Copy(to, from) }
	if start[purposeOffset] == purposeShard {
		relay = p.relayCalls
	}
	go func() {
		defer caller.Close()
		relay(caller, node)
	}()
	relay(node, io.MultiReader(bytes.NewReader(start), caller))
}

// relayCalls passes on one direction of a connection between shards. Other calls overtake a delayed one, so the status
// of both shards can be read meanwhile.
func (p *shardProxy) relayCalls(to io.Writer, from io.Reader) {
	if p.relayHandshake(to, from) != nil {
		return
	}
	for {
		frame, err := readMore(from, nil, frameLengthBytes)
		if err == nil {
			frame, err = readMore(from, frame, int(binary.LittleEndian.Uint32(frame)))
		}
		if err != nil {
			return
		}
		if method := frame[methodOffset]; method != methodPull && method != methodExchange {
			p.send(to, frame)
			continue
		}
		go func() {
			p.intercept(frame[frameHeaderBytes:])
			p.send(to, frame)
		}()
	}
}

func (p *shardProxy) relayHandshake(to io.Writer, from io.Reader) error {
	prefix, err := readMore(from, nil, prefixBytes)
	if err != nil {
		return err
	}
	p.send(to, prefix)
	for {
		message, err := readMore(from, nil, messageHeaderBytes)
		if err == nil {
			message, err = readMore(from, message, int(binary.LittleEndian.Uint16(message[1:])))
		}
		if err != nil {
			return err
		}
		p.send(to, message)
		if message[0] == messageAccept {
			return nil
		}
	}
}

func (p *shardProxy) send(to io.Writer, b []byte) {
	p.partition.RLock()
	defer p.partition.RUnlock()
	_, _ = to.Write(b) // The reader of a broken connection notices it too.
}

// readMore appends exactly n bytes to b.
func readMore(r io.Reader, b []byte, n int) ([]byte, error) {
	b = append(b, make([]byte, n)...)
	_, err := io.ReadFull(r, b[len(b)-n:])
	return b, err
}
