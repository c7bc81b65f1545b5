package fault

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// These scripts can be repeated. With small entries, a revert of that many keys takes several transactions.
const (
	fillAccounts   = `for i = 1, 2400 do redis.call('set', KEYS[1] .. i, i) end`
	damageAccounts = `for i = 1, 1200 do redis.call('del', KEYS[1] .. i) redis.call('set', KEYS[1] .. i + 1500, 'bad') end`
	dropAccounts   = `for i = 1, 2700 do redis.call('del', KEYS[1] .. i) end`
)

// deployment is a set of keys that are damaged and mended.
type deployment struct {
	*Fault
	prefix, backup string
}

// badDeploy damages keys and reverts that, while a node may be killed. A diff must see the damage come and go.
func badDeploy(ctx context.Context, f *Fault) (string, error) {
	name := fmt.Sprintf("deploy-%x-", f.r.Uint32())
	d := deployment{f, "{" + f.c.fillerKey + "}" + name, filepath.Join(f.c.o.Dir, name+"backup")}
	if _, err := d.do(ctx, "EVAL", fillAccounts, "1", d.prefix); err != nil {
		return name, err
	}
	if err := d.operate(ctx, "backup", "-o", d.backup); err != nil {
		return name, err
	}
	since, sinceErr := d.nextMoment(ctx)
	_, damageErr := d.do(ctx, "EVAL", damageAccounts, "1", d.prefix)
	until, untilErr := d.nextMoment(ctx)
	if err := errors.Join(sinceErr, damageErr, untilErr, d.expectDiff(ctx, "exit status 1")); err != nil {
		return name, err
	}
	reverted := make(chan error)
	go func() {
		reverted <- d.operate(ctx, "revert", "--keys", d.prefix+"*", "--since", since, "--until", until, "--yes")
	}()
	f.pause(ctx, time.Second)
	meddled, err := f.meddle(ctx, f.c.shuffled(f.r)[0])
	if err := errors.Join(err, <-reverted, d.expectDiff(ctx, "<nil>")); err != nil {
		return name + meddled, err
	}
	_, err = d.do(ctx, "EVAL", dropAccounts, "1", d.prefix)
	return name + meddled, errors.Join(err, os.Remove(d.backup))
}

// atLeader repeats a step until it succeeds.
func (d deployment) atLeader(ctx context.Context, what string, step func(*Node) error) error {
	return finding(retry(ctx, AwaitTimeout, what, func() error {
		if leader := d.c.Leader(ctx); leader != nil {
			return step(leader)
		}
		return errors.New("there is no leader")
	}))
}

func (d deployment) do(ctx context.Context, args ...string) (reply respclient.Value, err error) {
	err = d.atLeader(ctx, args[0], func(n *Node) (err error) {
		reply, err = n.do(adminTimeout, args...)
		return err
	})
	return reply, err
}

func (d deployment) operate(ctx context.Context, args ...string) error {
	return d.atLeader(ctx, args[0], func(n *Node) error { return n.command(ctx, append(args, "--addr", n.RespAddr)...) })
}

// nextMoment returns a time of the log that is later than all writes so far.
func (d deployment) nextMoment(ctx context.Context) (string, error) {
	const logTime = `redis.call('del', KEYS[1]) local t = redis.call('time') return t[1] * 1000 + t[2] / 1000`
	first, err := d.do(ctx, "EVAL", logTime, "1", d.prefix)
	now := first
	for err == nil && now.Int == first.Int {
		now, err = d.do(ctx, "EVAL", logTime, "1", d.prefix)
	}
	return archive.FormatTime(now.Int), err
}

func (d deployment) expectDiff(ctx context.Context, want string) error {
	return d.atLeader(ctx, "redoubt diff ends with "+strconv.Quote(want), func(n *Node) error {
		err := n.command(ctx, "diff", d.backup, "redis://"+n.RespAddr, "--keys", d.prefix+"*", "--settle", "10ms", "--limit", "3")
		if !strings.Contains(fmt.Sprint(err), want) {
			return fmt.Errorf("it ends with %v", err)
		}
		return nil
	})
}
