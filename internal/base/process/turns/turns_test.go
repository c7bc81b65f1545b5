package turns

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func always() bool { return true }

func TestOrderOfTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue(1)
		first := q.Begin(t.Context(), always)
		served := make(chan rune, 10)
		for _, name := range "--abRcd" { // Two give up, and R has begun.
			go func() {
				var end func()
				if name == 'R' {
					end = q.Resume(t.Context())
				} else {
					end = q.Begin(t.Context(), func() bool { return name != '-' })
				}
				if end != nil {
					served <- name
					end()
				}
			}()
			synctest.Wait()
		}
		first()
		synctest.Wait()
		order := ""
		for len(served) > 0 {
			order += string(<-served)
		}
		if order != "Rdacb" {
			t.Errorf("the order is %s", order)
		}
	})
}

func TestNoSeatIsLostOrDoubled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, began := NewQueue(1), time.Now()
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		for range 50 {
			if end := q.Resume(cancelled); end != nil {
				end()
			}
		}
		hanging := q.Resume(t.Context())
		if q.Resume(cancelled) != nil {
			t.Error("there are two turns at once")
		}
		q.Resume(t.Context())
		hanging()
		q.Resume(t.Context())()
		if took := time.Since(began); took != 2*lease {
			t.Errorf("two holders that hang have kept the seat for %v", took)
		}
	})
}
