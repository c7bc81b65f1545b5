package pubsub

import "testing"

func TestSubscriptionLimit(t *testing.T) {
	s := Subscriptions{Hub: new(Hub), bytes: subscribedBytesMax - nameBytes("a")}
	if !s.Add(Channel, "a") || s.Add(Pattern, "b") {
		t.Fatal("exactly one more name must fit")
	}
	s.Remove(Channel, "a")
	if !s.Add(Pattern, "b") {
		t.Error("unsubscribing freed nothing")
	}
}
