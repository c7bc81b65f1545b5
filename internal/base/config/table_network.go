package config

const defaultOutputLimits = "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60"

const alternateSecret = "masterauth-alternate"

const whyNoRouting = "the node cannot steer its connections, so use the machine's routes or a network namespace"

// checkNoRouting refuses a setting with which Redis's traffic stays in a tunnel or passes a firewall. Ignoring it could
// send the data another way.
func checkNoRouting(v *value) error {
	if v.text != "" && v.text != "0" {
		return badValue(whyNoRouting)
	}
	return nil
}

// networkSettings cover listeners, authentication and connection limits.
var networkSettings = []*Setting{
	words("bind", "127.0.0.1 -::1", "listen addresses for clients; * means all, auto means this machine's address in join, and a leading - marks an optional address").
		checked("1 to 16 addresses", checkBind).needsRestart(),
	integer("port", 6379, 0, portMax, "", "TCP port for clients; 0 for none").compared().needsRestart(),
	text("resp-addr", "", "shorthand for bind and port, as host:port").
		checked("host:port", checkAddr).needsRestart().shorthand(expandRespAddr),
	integer("tls-port", 0, 0, portMax, "", "TCP port for TLS clients; 0 for none").compared().needsRestart(),
	integer("standalone-port", 0, 0, portMax, "",
		"TCP port at which every node is a standalone master, for clients with one address; 0 for none").compared().needsRestart(),
	integer("tls-standalone-port", 0, 0, portMax, "", "the same as standalone-port for TLS clients; 0 for none").compared().needsRestart(),
	integer("http-api-port", 0, 0, portMax, "",
		"TCP port for commands over HTTP, as the clients of Upstash send them; 0 for none").compared().needsRestart(),
	integer("tls-http-api-port", 0, 0, portMax, "", "the same as http-api-port for HTTPS; 0 for none").compared().needsRestart(),
	boolean("protected-mode", true, "refuse clients from other machines while no password is set").compared(),
	text("bind-source-addr", "", "must be empty; the kernel chooses the source address of connections").
		checked("nothing: "+whyNoRouting, checkNoRouting),
	integer("socket-mark-id", 0, 0, maxU32, "", "must be 0; sockets are not marked").immutable().
		checked("0: "+whyNoRouting, checkNoRouting),
	integer("tcp-backlog", 511, 0, maxI32, "connections", "not used: the listen backlog is the kernel's somaxconn").immutable(),
	integer("tcp-keepalive", 300, 0, maxI32, "s", "interval of TCP keepalive probes; 0 for none"),
	integer("timeout", 0, 0, maxI32, "s", "idle time after which a client is disconnected; 0 for never").compared(),
	integer("maxclients", 10000, 1, maxU32, "connections", "maximum number of connected clients").compared(),
	memory("proto-max-bulk-len", 512<<20, 1<<20, maxI64, "maximum size of one command argument").compared(),
	memory("client-query-buffer-limit", 1<<30, 1<<20, maxI64, "maximum size of a client's input buffer").compared(),
	special("client-output-buffer-limit", defaultOutputLimits,
		"groups of class (normal, replica, pubsub), hard limit, soft limit, soft seconds",
		"limits on a client's output buffer, by class", parseOutputLimits).compared().
		merging().writtenAs(outputLimitLines),
	{Name: "maxmemory-clients", Kind: Percent, Default: "0", Max: maxI64, Unit: "bytes", compare: true,
		Doc: "limit on all client buffers together, in bytes or percent of maxmemory; above it the largest client is disconnected; 0 for an eighth of the machine's memory"},
	text("requirepass", "", "password of the default user, or empty for none; the cluster keeps its hash, a deleted line "+
		"does not remove it, and a node with replicaof accepts its own as well").compared().
		checked("text of at most 512 bytes", maxLen(512)).secret(),
	text("masterauth", "", "secret for authenticating to other nodes and to an imported Redis; CONFIG SET changes it only "+
		"while masterauth-alternate has the old or the new one").
		checked("text of at most 512 bytes", maxLen(512)).secret().clusterWide().alias("primaryauth"),
	text(alternateSecret, "", "a second secret that the node accepts from other nodes, and tries if they refuse masterauth; "+
		"for changing masterauth node by node").checked("text of at most 512 bytes", maxLen(512)).secret().clusterWide(),
	text("masteruser", "", "user for authenticating to other nodes and to an imported Redis").clusterWide().alias("primaryuser"),
	text("aclfile", "", "file of ACL users, used by ACL LOAD and ACL SAVE").immutable(),
	integer("acllog-max-len", 128, 0, maxI64, "entries", "maximum length of ACL LOG"),
	enum("acl-pubsub-default", "resetchannels", "default channel permissions of new users", "allchannels", "resetchannels").compared(),
	integer("tracking-table-max-keys", 1000000, 0, maxI64, "keys", "maximum number of keys tracked for client-side caching; 0 for no limit").compared(),
	special("replicaof", "", "a host and a port, or NO ONE",
		"one more address for join, in Redis's form; unlike join, it cannot be combined with bootstrap, and under the name "+
			"redis-server it makes the node a replica that copies that server",
		parseReplicaOf).alias("slaveof").immutable().writtenAs(replicaOfLines),
	text("replica-announce-ip", "", "address advertised to clients instead of the bind address").alias("slave-announce-ip").hooked(),
	integer("replica-announce-port", 0, 0, portMax, "", "port advertised to clients; 0 for the listen port").
		alias("slave-announce-port").hooked(),
	text("cluster-announce-ip", "", "like replica-announce-ip, which overrides it").hooked(),
	integer("cluster-announce-port", 0, 0, portMax, "", "like replica-announce-port, which overrides it").hooked(),
	integer("cluster-announce-tls-port", 0, 0, portMax, "", "port advertised to TLS clients; 0 for tls-port").hooked(),
	text("cluster-announce-hostname", "", "name advertised to clients if cluster-preferred-endpoint-type is hostname").
		checked("a host name", checkHostname).hooked(),
	enum("cluster-preferred-endpoint-type", "ip", "hostname advertises cluster-announce-hostname; unknown-endpoint is like ip",
		"ip", "hostname", "unknown-endpoint").hooked(),
}
