package finding

import "testing"

func TestSharedAddress(t *testing.T) {
	for _, c := range []struct {
		a, b   Announcement
		shared bool
	}{
		{Announcement{Addr: "10.0.0.1:6379"}, Announcement{Addr: "10.0.0.1:6379"}, true},
		{Announcement{Addr: "10.0.0.1:6379"}, Announcement{Addr: "10.0.0.2:6379"}, false},
		{Announcement{Addr: "10.0.0.1:6379"}, Announcement{Addr: "10.0.0.1:6380"}, false},
		{Announcement{Addr: "10.0.0.1:6379"}, Announcement{Addr: "[::ffff:10.0.0.1]:06379"}, true},
		{Announcement{Addr: "[2001:db8::a]:1"}, Announcement{Addr: "[2001:0DB8:0:0::A]:1"}, true},
		{Announcement{Addr: "db.example:1"}, Announcement{Addr: "DB.Example.:1"}, true},
		{Announcement{Addr: "a.example:1"}, Announcement{Addr: "b.example:1"}, false},
		{Announcement{Addr: "localhost:1"}, Announcement{Addr: "127.0.0.1:1"}, true},
		{Announcement{Addr: "localhost:1"}, Announcement{Addr: "[::1]:1"}, true},
		{Announcement{Addr: "127.0.0.1:1"}, Announcement{Addr: "[::1]:1"}, false},
		{Announcement{Addr: "localhost:1"}, Announcement{Addr: "127.0.0.2:1"}, false},
		{Announcement{Addr: "h:1", TLSPort: 9}, Announcement{Addr: "h:2", TLSPort: 9}, true},
		{Announcement{Addr: "h:1", TLSPort: 2}, Announcement{Addr: "h:2"}, true},
		{Announcement{Addr: "g:1", TLSPort: 9}, Announcement{Addr: "h:1", TLSPort: 9}, false},
		{Announcement{Addr: "h:0"}, Announcement{Addr: "h:0"}, false},
		{Announcement{}, Announcement{}, false},
		{Announcement{Addr: "h:1", Witness: true}, Announcement{Addr: "h:1"}, true},
		{Announcement{Addr: "h:1", Witness: true}, Announcement{Addr: "h:1", Witness: true}, false},
	} {
		c.a.Node, c.b.Node = "a", "b"
		both := []Announcement{c.a, c.b}
		for _, n := range both {
			if f, shared := n.sharedAddress(both); shared != c.shared {
				t.Errorf("%s of %+v: %q", n.Node, both, f.Text)
			}
		}
	}
}

func TestLoopbackAddressAmongOthers(t *testing.T) {
	own := Announcement{Node: "a", Addr: "127.0.0.1:6379"}
	for other, want := range map[Announcement]bool{
		{Addr: "10.0.0.1:6379"}: true, {Addr: "db.example:6379"}: true, {Addr: "10.0.0.1:6379", Witness: true}: false,
		{Addr: "127.0.0.1:6380"}: false, {Addr: "localhost:6380"}: false, {}: false,
	} {
		both := []Announcement{own, other}
		if f, found := own.Check(both); found != want {
			t.Errorf("beside %+v: %q", other, f.Text)
		}
		if f, found := other.Check(both); found {
			t.Errorf("%+v: %q", other, f.Text)
		}
	}
}
