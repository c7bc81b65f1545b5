package redisserver

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/redoubtdb/redoubt/internal/app/node/server"
	"github.com/redoubtdb/redoubt/internal/base/files/readonce"
)

// daemonEnv is set in the process that has been sent to the background.
const daemonEnv = "REDOUBT_IN_BACKGROUND"

// Arguments returns the arguments of the first process, given those of this one. A daemon's own lack the secrets.
func Arguments(own []string) ([]string, error) {
	const end = "\x00" // No argument or path has this byte.
	text, err := readonce.Read(end+"arguments", func() (text []byte, _ error) {
		for _, arg := range own {
			text = append(text, arg+end...)
		}
		return text, nil
	})
	args := strings.Split(string(text), end)
	return args[:len(args)-1], err
}

// startDaemon runs the program again in a session of its own, and passes its output on until it is ready.
func (s *Server) startDaemon() error {
	program, err := server.ProgramPath()
	if err != nil {
		return err
	}
	inputs, err := readonce.Save() // It has the arguments at least.
	if err != nil {
		return err
	}
	defer inputs.Close()
	const firstExtraFile = 3
	daemon := &exec.Cmd{
		Path: program, Args: append([]string{os.Args[0]}, s.publicArgs...), ExtraFiles: []*os.File{inputs},
		Env:         append(os.Environ(), daemonEnv+"=yes", readonce.Variable(firstExtraFile)),
		SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	output, err := daemon.StdoutPipe()
	if err != nil {
		return err
	}
	daemon.Stderr = daemon.Stdout
	if err := daemon.Start(); err != nil {
		return err
	}
	for lines := bufio.NewReader(output); ; {
		line, err := lines.ReadString('\n')
		fmt.Print(line)
		if strings.Contains(line, readyText) {
			return nil
		}
		if err != nil {
			_ = daemon.Wait()
			return fmt.Errorf("the server has not started: %v", daemon.ProcessState)
		}
	}
}
