package simtest

import (
	"maps"
	"slices"
)

// connection returns a channel that is closed when the connection between two processes is dropped. It opens one if
// there is none.
func (e *endpoint) connection(peer *endpoint) <-chan struct{} {
	e.net.mu.Lock()
	defer e.net.mu.Unlock()
	c := e.connections[peer]
	if c == nil {
		c = make(chan struct{})
		e.connections[peer], peer.connections[e] = c, c
	}
	return c
}

// connected returns the processes to which e has a connection.
func (e *endpoint) connected() []*endpoint {
	e.net.mu.Lock()
	defer e.net.mu.Unlock()
	maps.DeleteFunc(e.connections, func(peer *endpoint, _ chan struct{}) bool { return peer.isStopped() })
	return slices.Collect(maps.Keys(e.connections))
}

// disconnect drops the connection to a peer, and reports whether there was one.
func (e *endpoint) disconnect(peer *endpoint) bool {
	e.net.mu.Lock()
	defer e.net.mu.Unlock()
	c := e.connections[peer]
	if c == nil {
		return false
	}
	close(c)
	delete(e.connections, peer)
	delete(peer.connections, e)
	return true
}
