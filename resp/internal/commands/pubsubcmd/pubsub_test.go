package pubsubcmd

import (
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
	"github.com/redoubtdb/redoubt/resp/internal/features/events"
)

type client struct {
	output.Receiver
	Client
}

func (*client) TakePushes() {}

type backend struct{ events.Backend }

func (backend) Lagging() string     { return "" }
func (backend) Slots() *slots.State { return nil }

func TestSubscriptions(t *testing.T) {
	c := &client{}
	router := events.NewRouter(backend{}, config.New(), nil, nil)
	e := Env{Session: cmdtest.Session(t, 1), Events: router, Client: c}
	e.Session.Subs.Hub, e.Session.Subs.Client = e.Events.Hub, c
	cmdtest.Run(t, Commands, e, `
		UNSUBSCRIBE => *3 $11 unsubscribe $-1 :0
		SUBSCRIBE a b => *3 $9 subscribe $1 a :1 *3 $9 subscribe $1 b :2
		PSUBSCRIBE c* => *3 $10 psubscribe $2 c* :3
		PUBSUB NUMSUB a x => *4 $1 a :1 $1 x :0
		PUBSUB CHANNELS b* => *1 $1 b
		UNSUBSCRIBE => *3 $11 unsubscribe $1 a :2 *3 $11 unsubscribe $1 b :1
		PUBSUB CHANNELS => *0
		PUBSUB NUMPAT => :1`)
}
