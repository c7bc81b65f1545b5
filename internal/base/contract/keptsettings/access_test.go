package keptsettings

import (
	"slices"
	"strings"
	"testing"
)

func TestUserRetiresThePasswordsThatItLoses(t *testing.T) {
	state := (*State)(nil).Upgrade()
	for i, c := range []struct {
		why, user, before, after string
		// retired has each password that is retired afterwards, behind the first letter of its user.
		retired string
		index   uint64
	}{
		{"a password that stays is not lost", "ann", "x", "x y", "", 0},
		{"one that goes is", "ann", "x y", "y", "ax", 2},
		{"the default user has its own list", defaultUser, "y", "z", "ax dy", 3},
		{"a user who gets the password of another changes nothing", "bob", "", "x y", "ax dy", 3},
		{"a deleted user loses all", "bob", "x y", "", "ax bx by dy", 5},
		{"a command brings one back for its user alone", "bob", "", "x", "ax by dy", 6},
		{"also for the default user", defaultUser, "z", "y", "ax by dz", 7},
	} {
		state = state.NotePasswords(c.user, strings.Fields(c.before), strings.Fields(c.after), uint64(i+1))
		var retired []string
		for _, user := range []string{"ann", "bob", defaultUser} {
			for _, hash := range []string{"x", "y", "z"} {
				if state.Access.HasRetiredOf(user, hash) {
					retired = append(retired, user[:1]+hash)
				}
			}
		}
		if got := strings.Join(retired, " "); got != c.retired || state.Access.Index != c.index {
			t.Errorf("%s: got %q at index %d, want %q at %d", c.why, got, state.Access.Index, c.retired, c.index)
		}
	}
}

// The members of an upgraded cluster use passwords of their own. The node c is a replica.
func TestWhichOwnPasswordsAreRetired(t *testing.T) {
	for _, c := range []struct{ why, steps, want string }{
		{"CONFIG SET spares the password that it sets", "a=m b=n c=r set=m", "n"},
		{"a password of two nodes takes one place in the list", "a=m b=m c=r set=x", "m"},
		{"a copy retires the passwords as CONFIG SET does", "a=m b=n c=r copy=x", "m n"},
		{"and spares the one that it brings", "a=m b=n c=r copy=m", "n"},
		{"a password on which all agree is not retired", "a=m b=m c=m", ""},
	} {
		s := newTale(t, Password)
		s.replicas = "c"
		s.tell(c.steps)
		if got := strings.Join(s.state.Access.Retired, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.why, got, c.want)
		}
	}
}

func TestChangesOfSettingsLeaveAccessAlone(t *testing.T) {
	for _, op := range []Op{OpSet, OpAgree} {
		s := newTale(t, Password)
		s.at.Index, s.at.ByACL, s.at.Passwords = 5, true, []string{"new"}
		for _, node := range s.voters() {
			s.must(Change{Op: OpReport, Instance: node, Values: s.all("old"), Own: s.all("old")})
		}
		s.must(Change{Op: op, Values: Values{MaxMemory: {}}})
		_, kept := s.state.Kept(MaxMemory)
		if a := s.state.Access; !kept || a.Index != 0 || a.Sets != 0 || len(a.Retired) > 0 {
			t.Errorf("%s: kept is %t, with %+v", op, kept, a)
		}
	}
}

// Other shards copy the password when they see these numbers change.
func TestEachSetOfThePasswordShowsInAccess(t *testing.T) {
	s := newTale(t, Password)
	for i := range uint64(2) {
		s.at.Index = 10 + i
		s.tell("set=x")
		if a := s.state.Access; a.Index != s.at.Index || a.Sets != i+1 {
			t.Errorf("after command %d: %+v", i+1, a)
		}
	}
}

func TestPasswordBesideACLNeverOpensTheCluster(t *testing.T) {
	for _, c := range []struct{ why, passwords, steps, want string }{
		{"the first node has a password of the user", "p q", "a=q b=old c=", "q"},
		{"a later node has one", "p q", "a=old b= c=q", "q"},
		{"no node has one", "p", "a=old b= c=", "p"},
		{"the user has none", "", "a= b=old c=", "old"},
		{"a kept password stays", "p", "set=x a=p b=p c=p", "x"},
	} {
		s := newTale(t, Password)
		s.at.ByACL, s.at.Passwords = true, strings.Fields(c.passwords)
		s.tell(c.steps)
		s.check(c.why, c.want, 0)
		if got := s.state.Agreed(s.at)[Password].Text; got != c.want {
			t.Errorf("%s: the members agree on %q, want %q", c.why, got, c.want)
		}
	}
}

func TestShardThatStopsFollowingKeepsItsPasswords(t *testing.T) {
	if got := (*State)(nil).Follows(); got != "" {
		t.Errorf("a cluster that keeps no settings follows %q", got)
	}
	s := newTale(t, Password)
	s.tell("found=w copy=x")
	if got := s.state.Follows(); got != "first" {
		t.Errorf("after a copy the shard follows %q", got)
	}
	s.must(Change{Op: OpCopy})
	s.check("the copy has no password", "x", 0)
	if s.state.Follows() != "" || !slices.Equal(s.state.Access.Retired, []string{"w"}) {
		t.Errorf("%+v", s.state.Access)
	}
}
