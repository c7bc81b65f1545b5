package liveimport

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// lookTimeout is short, because an import is also ended when its source has failed.
	lookTimeout    = time.Second
	catchUpTimeout = 5 * time.Second
	catchUpPoll    = 2 * time.Millisecond
)

// askSource sends one command over a new connection.
func (im *Importer) askSource(ctx context.Context, from fsm.ImportSource, command ...string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	l, err := im.dialSource(ctx, from)
	if err != nil {
		return nil, err
	}
	defer l.Close()
	return l.DoFlat(command...)
}

// checkProtection refuses to take over keys that the source protects from eviction, unless their loss is accepted. The
// source's count covers the keys of its dump and of its stream alike.
func (im *Importer) checkProtection(state *fsm.Import, info map[string]string) error {
	if n, _ := strconv.Atoi(info["blessed_keys"]); n == 0 || state.SkipUnsupported || isReplica(state) || !im.cfg.Machine.MayEvict() {
		return nil
	}
	return refusal(psync.LossOfProtection + ". Turn eviction off, or accept that with REDOUBT IMPORT ACCEPT-LOSS")
}

// catchUp waits for the writes that the source has taken so far. A source that has failed, or has lost its data or its
// own master, cannot tell which those are, and must not keep the cluster from taking over.
func (im *Importer) catchUp(ctx context.Context) error {
	state := im.cfg.Machine.Import()
	if state == nil {
		return ErrNoImport
	}
	var info map[string]string
	reply, err := im.askSource(ctx, state.ImportSource, "INFO")
	if len(reply) == 1 {
		info = respclient.ParseInfo(reply[0])
	}
	if err := im.checkProtection(state, info); err != nil {
		return err
	}
	if info["master_replid"] != state.ReplID || info["master_link_status"] == "down" {
		im.cfg.Log.Warn("could not check whether the import has the source's latest writes", "err", err)
		return nil
	}
	offset, _ := strconv.ParseInt(info["master_repl_offset"], 10, 64)
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	for ; state != nil && state.Offset < offset; state = im.cfg.Machine.Import() {
		if !tick.Sleep(ctx, catchUpPoll) {
			return refusal(fmt.Sprintf("%d bytes of the source's writes have not arrived yet. Try again, or give them up "+
				"with REDOUBT IMPORT ACCEPT-LOSS", offset-state.Offset))
		}
	}
	return nil
}
