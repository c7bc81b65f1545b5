package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
)

// rehearse makes the checks of a node that need no change there.
func (c *Change) rehearse(ctx context.Context, s *session) error {
	if err := s.open(ctx); err != nil {
		return err
	}
	defer s.close()
	if err := c.checkValues(ctx, s); err != nil || !c.DryRun {
		return err
	}
	if c.Rewrite {
		if info, err := s.admin.Info(ctx, s.addr, "server"); err == nil && info["config_file"] == "" {
			return errors.New("it runs without a configuration file, so --rewrite would fail")
		}
	}
	if s.conn == nil { // It has broken during the checks.
		if err := s.open(ctx); err != nil {
			return err
		}
	}
	// A node checks the permission for a command as it queues it. The transaction ends with the connection.
	if _, err := respclient.Check(s.conn.Do("MULTI")); err != nil {
		c.UI.Warnf("%s: the permission for CONFIG SET was not checked: %s", s.name, err.Error())
		c.addCaveat("the permission for CONFIG SET was not checked")
		return nil
	}
	_, err := respclient.Check(s.conn.Do(append([]string{"CONFIG", "SET"}, c.Pairs...)...))
	return err
}

// checkValues makes the change on a copy of those of the node's settings that decide whether it is allowed.
func (c *Change) checkValues(ctx context.Context, s *session) error {
	present, err := s.config(ctx, "GET", append(c.names(), "masterauth*", "maxmemory-*", "enable-protected-configs")...)
	if err != nil {
		return err
	}
	settings, values := config.New(), present.Fields()
	for name, value := range values {
		line := splitargs.AppendQuoted([]byte(name+" "), []byte(value))
		_, _ = settings.ParseReader(s.name, strings.NewReader(string(line))) // A value of several words keeps its default.
	}
	// The cache rule may have several words, and it decides which policies are allowed.
	if err := settings.Set([][2]string{{cachekeys.Setting, values[cachekeys.Setting]}}, true); err != nil {
		return err
	}
	var pairs [][2]string
	for pair := range slices.Chunk(c.Pairs, 2) {
		if _, known := values[pair[0]]; !known {
			return fmt.Errorf("it has no setting %q", pair[0])
		}
		pairs = append(pairs, [2]string(pair))
	}
	return c.adviseRestart(settings.Set(pairs, true))
}
