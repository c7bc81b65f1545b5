package config

var httpSettings = []*Setting{
	integer("http-port", 0, 0, portMax, "", "TCP port for health checks, metrics and the console; 0 for none").compared().needsRestart(),
	text("http-bind", "127.0.0.1", "listen address for http-port; * for all, or auto as in bind").needsRestart(),
	boolean("http-tls", false, "serve http-port over TLS, using tls-cert-file and tls-key-file; if left out while all client ports use TLS, "+
		"only this machine can log in").compared().optionalValue().needsRestart(),
	boolean("http-open-metrics", false, "serve /metrics and /targets without authentication; otherwise they require permission to run INFO"),
	boolean("http-pprof", false, "serve Go profiles at /debug/pprof to users who may run CONFIG GET"),
}
