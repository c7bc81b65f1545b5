package cli

import (
	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/client"
)

// ConnectionFlags registers the address, credential and TLS flags.
func ConnectionFlags(a *client.Admin, f *pflag.FlagSet) {
	f.StringVar(&a.Addr, "addr", "127.0.0.1:6379", "client `address` of a node, as host or host:port; with a comma-separated list, the first that answers is used")
	f.StringVar(&a.Options.User, "user", "", "ACL user (default: the default user)")
	f.StringVar(&a.Options.Password, "password", "", "password (default: the environment variable "+client.PasswordEnv+" or "+client.RedisPasswordEnv+")")
	f.BoolVar(&a.Options.TLS, "tls", false, "connect with TLS")
	f.StringVar(&a.Options.Files.CA, "cacert", "", "PEM `file` of the authority that signed the nodes' certificates (default: the system's)")
	f.StringVar(&a.Options.Files.Cert, "cert", "", "PEM `file` of a client certificate")
	f.StringVar(&a.Options.Files.Key, "key", "", "PEM `file` of the client certificate's key")
}
