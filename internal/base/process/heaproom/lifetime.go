package heaproom

import (
	"runtime"
	"sync/atomic"
)

// Lifetime tells whether an object has been collected. Unlike a weak pointer, it does not keep the object alive when it
// is asked during a collection.
type Lifetime struct{ ended atomic.Bool }

// LifetimeOf begins to watch an object.
func LifetimeOf[T any](object *T) *Lifetime {
	l := new(Lifetime)
	runtime.AddCleanup(object, func(l *Lifetime) { l.ended.Store(true) }, l)
	return l
}

// Ended becomes true soon after the collection that finds the object unreachable.
func (l *Lifetime) Ended() bool { return l.ended.Load() }
