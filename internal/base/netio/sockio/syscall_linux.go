//go:build !race

package sockio

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// rawBytesMax limits the calls that bypass the scheduler, because the garbage collector has to wait for them.
const rawBytesMax = 256 << 10

func read(fd int, b []byte) (int, error) {
	if len(b) > rawBytesMax {
		return syscall.Read(fd, b)
	}
	return rawCall(unix.SYS_RECVFROM, fd, b, 0)
}

func write(fd int, b []byte) (int, error) {
	if len(b) > rawBytesMax {
		return syscall.Write(fd, b)
	}
	return rawCall(unix.SYS_SENDTO, fd, b, unix.MSG_NOSIGNAL)
}

// rawCall calls recvfrom or sendto. Unlike read and write, they skip the checks of the kernel's file layer.
func rawCall(trap uintptr, fd int, b []byte, flags uintptr) (int, error) {
	n, _, errno := syscall.RawSyscall6(trap, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), flags, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
