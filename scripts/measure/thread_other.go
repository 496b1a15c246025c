//go:build !linux

package main

import (
	"errors"
	"time"
)

func pinThread(int) error { return errors.ErrUnsupported }

func makeThreadRealTime() error { return errors.ErrUnsupported }

func sleepThread(d time.Duration) { time.Sleep(d) }

func processCPUTime(int) (time.Duration, error) { return 0, errors.ErrUnsupported }
