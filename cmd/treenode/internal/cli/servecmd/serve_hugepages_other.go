//go:build !linux

package servecmd

func adviseHugePages(int) {}

func limitHugePages(int, int64) {}
