//go:build !linux

package servecmd

func adviseHugePages(int) {}

func disableHugePages() {}
