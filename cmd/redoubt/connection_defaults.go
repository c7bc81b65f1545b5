package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/node/server"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/netio/certreload"
)

// The variables that stand in for connection flags, beside those of the password.
const (
	urlEnv    = "REDOUBT_URL"
	userEnv   = "REDOUBT_USER"
	cacertEnv = "REDOUBT_CACERT"
	certEnv   = "REDOUBT_CERT"
	keyEnv    = "REDOUBT_KEY"
)

// applyConnectionDefaults fills the connection flags that were not typed, from --config or else from the environment.
// It also tells the command's Admin what it is for.
func applyConnectionDefaults(cmd *cobra.Command, args []string) error {
	reportWaits(cmd)
	if cmd.Flag("addr") == nil {
		return nil
	}
	if f, ok := cmd.Flag("addr").Value.(addrFlag); ok {
		f.admin.Purpose = purposeOf(cmd, args)
		f.admin.Options.Network = networkOf(cmd)
		f.admin.Warn = func(text string) { newUI(cmd).Warnf("%s", text) }
	}
	e, err := endpointOfEnvironment()
	if file := cmd.Flag("config").Value.String(); file != "" {
		e, err = endpointOfNode(file)
	}
	if err != nil {
		return err
	}
	fillFlags(cmd.Flags(), e)
	if f, ok := cmd.Flag("addr").Value.(addrFlag); ok {
		f.admin.Options.SpareTLS = e.SpareTLS
	}
	return nil
}

func fillFlags(flags *pflag.FlagSet, e clusterclient.Endpoint) {
	fillFlag(flags.Lookup("addr"), e.Addr)
	fillAccessFlags(flags, e.Options)
}

// fillFlag gives a flag a value unless one was typed.
func fillFlag(f *pflag.Flag, value string) (result string) {
	if !f.Changed && value != "" {
		_ = f.Value.Set(value) // These flags take any text, and --tls gets a boolean.
	}
	return f.Value.String()
}

func fillAccessFlags(flags *pflag.FlagSet, e clusterclient.Options) {
	fill := func(name, value string) (result string) { return fillFlag(flags.Lookup(name), value) }
	if user := fill("user", e.User); cmp.Or(user, "default") == cmp.Or(e.User, "default") {
		fill("password", e.Password) // It would not be that of another user.
	}
	if fill("tls", strconv.FormatBool(e.TLS)) != "true" {
		return
	}
	if !flags.Changed("cacert") && !flags.Changed("cacertdir") {
		fill("cacert", e.Files.CA)
		fill("cacertdir", e.Files.CADir)
	}
	if !flags.Changed("cert") && !flags.Changed("key") {
		fill("cert", e.Files.Cert)
		fill("key", e.Files.Key)
	}
}

func endpointOfEnvironment() (clusterclient.Endpoint, error) {
	e, err := clusterclient.ParseEndpoint(strings.TrimSpace(os.Getenv(urlEnv)))
	if err != nil {
		return e, fmt.Errorf("%s %w", urlEnv, err)
	}
	e.User = cmp.Or(e.User, os.Getenv(userEnv))
	e.Files = certreload.Paths{CA: os.Getenv(cacertEnv), Cert: os.Getenv(certEnv), Key: os.Getenv(keyEnv)}
	return e, nil
}

// packageFile has the settings of the node that the package runs.
const packageFile = "/etc/redoubt/redoubt.conf"

// packageFileHint ends the error of a command that was told of no cluster, on a machine that has a node's file. The
// file is not used unasked, because a script that names no address means 127.0.0.1.
func packageFileHint(cmd *cobra.Command, err error, file string) string {
	if cmd.Flag("addr") == nil || cmd.Flag("addr").Changed || cmd.Flag("config").Changed || os.Getenv(urlEnv) != "" {
		return ""
	}
	if !clusterclient.HasCure(err) {
		return ""
	}
	// Only root and the service may enter the package's folder, so a refusal shows that the folder exists.
	if _, err := os.Stat(file); err != nil && !errors.Is(err, os.ErrPermission) {
		return ""
	}
	return "; for the node of this machine, run the command with sudo and --config " + file
}

// endpointOfNode reads a node's file as the node does, with its includes and its config-dir.
func endpointOfNode(file string) (e clusterclient.Endpoint, err error) {
	noFlags := pflag.NewFlagSet("", pflag.ContinueOnError)
	config.BindFlags(noFlags)
	cfg, _, err := server.LoadConfig(noFlags, file)
	if errors.Is(err, os.ErrPermission) {
		return e, fmt.Errorf("%w; run the command with sudo, or set %s instead of --config", err, urlEnv)
	} else if err != nil {
		return e, err
	}
	return clusterclient.NodeEndpoint(cfg), nil
}
