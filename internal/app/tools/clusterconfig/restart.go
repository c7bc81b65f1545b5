package clusterconfig

import (
	"errors"
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// adviseRestart adds the remedy to a refusal of CONFIG SET, if the change has settings that need a restart.
func (c *Change) adviseRestart(err error) error {
	if !errcode.Is(err, errcode.Err) && !errors.Is(err, config.ErrImmutable) {
		return err
	}
	var fixed []string
	for _, name := range c.names() {
		if s, known := config.Lookup(name); known && s.Change >= config.OnRestart {
			fixed = append(fixed, s.Name)
		}
	}
	if len(fixed) == 0 {
		return err
	}
	return fmt.Errorf(`%w; a change of %s needs a restart: make it in each node's file, and run "redoubt cluster roll"`,
		err, strings.Join(fixed, " or "))
}
