package main

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// redisPasswordEnv is where redis-cli looks for a password.
const redisPasswordEnv = "REDISCLI_AUTH"

// passwordFileEnv names a file with the password.
const passwordFileEnv = clusterclient.PasswordEnv + clusterclient.FileSuffix

// passwordDefault ends the help of --password.
const passwordDefault = " (default: the environment variable " + clusterclient.PasswordEnv + " or " + redisPasswordEnv +
	", or the file in " + passwordFileEnv + ")"

// findPassword returns the value of --password, or else what the environment has.
func findPassword(flag string) (string, error) {
	return clusterclient.Password(flag, clusterclient.PasswordEnv, redisPasswordEnv)
}

// connectionFlags registers the address, credential and TLS flags.
func connectionFlags(a *clusterclient.Admin, f *pflag.FlagSet) {
	a.Addr = "127.0.0.1:6379"
	f.Var(addrFlag{a}, "addr", "client `address` of a node, as host, host:port, a URL, or a comma-separated list from which "+
		"a node that suits the command is taken; "+urlEnv+" replaces the default")
	f.String("config", "", "a node's configuration `file`, from which the address, TLS and the password are taken")
	accessFlags(&a.Options, f)
}

// addrFlag is the pflag.Value of --addr. It leads from a command to its Admin.
type addrFlag struct{ admin *clusterclient.Admin }

func (f addrFlag) String() string { return f.admin.Addr }
func (addrFlag) Type() string     { return "string" }

func (f addrFlag) Set(text string) error {
	f.admin.Addr = text
	return nil
}

// accessFlags registers the credential and TLS flags.
func accessFlags(o *clusterclient.Options, f *pflag.FlagSet) {
	f.StringVar(&o.User, "user", "", "ACL user (default: the default user)")
	f.StringVar(&o.Password, "password", "", "password"+passwordDefault)
	f.BoolVar(&o.TLS, "tls", false, "connect with TLS")
	f.StringVar(&o.ServerName, "sni", "", "`name` that the servers' certificates must have, as in redis-cli (default: the host of each address)")
	f.StringVar(&o.Files.CA, "cacert", "", "PEM `file` of the authority that signed the nodes' certificates (default: the system's)")
	f.StringVar(&o.Files.CADir, "cacertdir", "", "`directory` of such files")
	f.StringVar(&o.Files.Cert, "cert", "", "PEM `file` of a client certificate")
	f.StringVar(&o.Files.Key, "key", "", "PEM `file` of the client certificate's private key, as in redis-cli")
}

// checkConnection validates the flags, reads the password from the environment and picks the address to use.
func checkConnection(a *clusterclient.Admin) error {
	if err := checkAccess(&a.Options); err != nil {
		return err
	}
	return a.ChooseAddr()
}

// parseOtherAddrs reads a flag that names further nodes in any form of --addr. They are reached with the options of
// --addr, except that a URL says whether to use TLS, and may have a login. Its error continues the name of the flag.
func parseOtherAddrs(text string, o clusterclient.Options) ([]string, clusterclient.Options, error) {
	if strings.Contains(text, "://") {
		e, err := clusterclient.ParseEndpoint(text)
		if err != nil {
			return nil, o, err
		}
		text, o.TLS = e.Addr, e.TLS
		if e.Password != "" {
			o.User, o.Password = e.User, e.Password
		}
	}
	addrs, err := clusterclient.SplitAddrs(text)
	return addrs, o, err
}

// awaitConnection is checkConnection for a command whose --patience may be the time to wait for a cluster that is still
// starting. It waits for one of several addresses to answer, and leaves the rest of that time in the flag.
func awaitConnection(cmd *cobra.Command, a *clusterclient.Admin) error {
	const pause = 250 * time.Millisecond
	patience, _ := cmd.Flags().GetDuration("patience")
	deadline := time.Now().Add(patience)
	err := checkConnection(a)
	waitsForCluster := cmd.Name() == "check" || cmd.Name() == "restore"
	triedSeveral := len(a.Given()) > 1
	if err == nil || !waitsForCluster || !triedSeveral || !time.Now().Before(deadline) {
		return err
	}
	loop := retry.Loop{Patience: time.Until(deadline), Pause: pause, Idempotent: true}
	err = loop.Run(cmd.Context(), func() error {
		err := a.ChooseAgain(cmd.Context())
		// A check waits on, because nodes that are starting may yet turn out to be shards of one cluster.
		if errors.Is(err, clusterclient.ErrTwoClusters) && cmd.Name() != "check" {
			return err
		}
		return retry.NotYet(err) // Even a refused login may pass, while a node that starts gets its users.
	})
	if err != nil {
		return err
	}
	return cmd.Flags().Set("patience", max(time.Until(deadline), pause).String())
}

// checkKeyFlag refuses a --key that seems to be meant as --keys.
func checkKeyFlag(o *clusterclient.Options) error {
	if o.Files.Key != "" && o.Files.Cert == "" && !o.TLS {
		return errors.New("--key is for TLS, and needs --tls and --cert; " +
			"to choose keys of the data, restore, export and archive search take --keys")
	}
	return nil
}

// checkAccess validates the flags of accessFlags, and reads the password from the environment.
func checkAccess(o *clusterclient.Options) error {
	if err := checkKeyFlag(o); err != nil {
		return err
	}
	if (o.Files.Cert == "") != (o.Files.Key == "") {
		return errors.New("--cert and --key must be used together")
	}
	if !o.TLS && (o.Files.Cert != "" || o.Files.CA != "" || o.Files.CADir != "") {
		return errors.New("--cacert, --cert and --key need --tls")
	}
	var err error
	if o.Password, err = findPassword(o.Password); err != nil {
		return err
	}
	if o.User != "" && o.Password == "" {
		return errors.New("--user needs a password: --password or the environment variable " + clusterclient.PasswordEnv +
			", or a file in " + passwordFileEnv + " that is not empty")
	}
	return nil
}

// connect gives cmd the connection flags, and checks them before it runs.
func connect(cmd *cobra.Command, a *clusterclient.Admin) *cobra.Command {
	connectionFlags(a, cmd.Flags())
	cmd.PreRunE = func(*cobra.Command, []string) error { return awaitConnection(cmd, a) }
	return cmd
}

// outputFormat is the pflag.Value of --output.
type outputFormat string

func (f *outputFormat) String() string { return string(*f) }
func (f *outputFormat) Type() string   { return "string" }

func (f *outputFormat) Set(name string) error {
	*f = outputFormat(name)
	if name != "table" && name != "json" {
		return errors.New("--output takes table or json")
	}
	return nil
}

func outputFlag(cmd *cobra.Command) {
	cmd.PersistentFlags().Var(new(outputFormat("table")), "output", "output `format`: table or json")
}

// hasOutputFormat reports whether the command's --output is a format. For some it is a file.
func hasOutputFormat(cmd *cobra.Command) (has bool) {
	if f := cmd.Flag("output"); f != nil {
		_, has = f.Value.(*outputFormat)
	}
	return has
}

func wantsJSON(cmd *cobra.Command) bool {
	f := cmd.Flag("output")
	return f != nil && f.Value.String() == "json"
}

// show prints a result, as JSON or with printText.
func show(cmd *cobra.Command, result any, printText func(io.Writer) error) error {
	if !wantsJSON(cmd) {
		return printText(adviceOutput(cmd))
	}
	e := json.NewEncoder(cmd.OutOrStdout())
	e.SetIndent("", "  ")
	return e.Encode(result)
}

// newUI returns the command's terminal. With JSON output, everything that is meant for people goes to stderr.
func newUI(cmd *cobra.Command) *terminal.UI {
	ui := terminal.New(cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr())
	if wantsJSON(cmd) {
		ui.Out = cmd.ErrOrStderr()
	}
	return ui
}
