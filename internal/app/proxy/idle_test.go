package proxy

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/loginuse"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestLongIdleListKeepsEveryPassword(t *testing.T) {
	crowd := relay.HeldLogin(respclient.AppendCommand(nil, "AUTH", strings.Repeat("u", 500), "a"))
	found := map[idleGroup]string{{login: relay.HeldLogin(respclient.AppendCommand(nil, "AUTH", "b"))}: ""}
	for i := range 2 * loginuse.IdleMax {
		found[idleGroup{crowd, strconv.Itoa(i)}] = "10.0.0.1:1"
	}
	text := encodeIdle(found)
	var list []loginuse.Idle
	testenv.Must(t, json.Unmarshal([]byte(text), &list))
	if len(text) > loginuse.IdleBytesMax || !slices.Contains(list[:2], loginuse.Idle{User: "default", Hash: acl.Hash("b")}) {
		t.Errorf("%d bytes, beginning with %+v", len(text), list[:2])
	}
}
