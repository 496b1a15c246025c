//go:build !linux

package main

import (
	"errors"
	"os/exec"
	"time"
)

func sleep(d time.Duration) { time.Sleep(d) }

func startWithSlowFlushes(*exec.Cmd, time.Duration) error { return errors.New("-flush needs Linux") }
