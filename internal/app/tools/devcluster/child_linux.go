package devcluster

import "syscall"

// childAttr gives a node its own process group, so that Ctrl-C reaches only dev, which then stops the nodes gracefully.
// If dev is killed, the kernel stops them.
func childAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
}
