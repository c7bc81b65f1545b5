package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
)

// completeNodes turns --nodes into a list of host:port, and fills the flags of access from a URL and the environment.
// A list that has that form already is all that 1.0.0 took. It keeps its meaning, so nothing is filled in for it.
func (p *proxyFlags) completeNodes(flags *pflag.FlagSet) error {
	p.Nodes = trimAddresses(p.Nodes)
	if len(p.Nodes) > 0 && !slices.ContainsFunc(p.Nodes, isURLOrLacksPort) {
		return nil
	}
	e, err := proxyEndpoint(strings.Join(p.Nodes, ","))
	if err != nil {
		return err
	}
	if e.Addr == "" {
		return errors.New("give the address of a node with --nodes or " + urlEnv + ", or set NODES in proxy.env")
	}
	if p.Nodes, err = clusterclient.SplitAddrs(e.Addr); err != nil {
		return fmt.Errorf("--nodes %w", err)
	}
	fillAccessFlags(flags, e.Options)
	if e.TLS && !p.Dial.TLS {
		return errors.New("--tls=false contradicts rediss://; to do without TLS, give --nodes a URL with redis://")
	}
	return nil
}

func isURLOrLacksPort(addr string) bool {
	full, err := clusterclient.WithPort(addr)
	return err != nil || full != addr || strings.Contains(addr, "://")
}

// proxyEndpoint returns what the environment says, overruled by the text of --nodes.
func proxyEndpoint(nodes string) (clusterclient.Endpoint, error) {
	e, err := endpointOfEnvironment()
	if err != nil || nodes == "" {
		return e, err
	}
	given, err := clusterclient.ParseEndpoint(nodes)
	if err != nil {
		return e, fmt.Errorf("--nodes %w", err)
	}
	e.Addr = given.Addr
	if strings.Contains(nodes, "://") {
		e.TLS = given.TLS
	}
	if given.User != "" || given.Password != "" {
		e.User, e.Password = given.User, given.Password
	}
	return e, nil
}
