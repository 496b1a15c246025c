// Package projectcopy lets a job run from a copy of its project that was taken at the submission.
//
// On the submitting machine, [Scan] selects the files, and [Snapshot.WriteArchive] packs them. On the job's machine,
// [Copy.Unpack] creates the copy once, and [Copy.Open] prepares it for each job. An order keeps the paths of the
// project, which [Workspace] translates at the job's start.
//
// # Files
//
//	PROJECT@DIGEST                           the copy, which appears by a rename and is never deleted
//	PROJECT@DIGEST/.treenode-copy/manifest   the names that were copied
//	PROJECT@DIGEST/.treenode-copy/sums       their checksums, which show what a job has changed
//	PROJECT@DIGEST/.treenode-copy/conflicts  the lines for the log about predecessors' files that were left out
//	PROJECT@DIGEST/.treenode-copy/imports    links that give Python packages their installed names
//	PROJECT@DIGEST/.treenode-copy/marks/ID   the mark of a job that has started there
//	PROJECT@DIGEST-SUFFIX                    a successor's own copy
//	.PROJECT@DIGEST.partial-RANDOM           a copy that is being unpacked
//	PROJECT.logs                             the default directory of the logs
//
// # Known limits
//
// Files are read one after the other, so an edit during the submission may be copied in part. A process that is killed
// while it unpacks leaves its hidden directory behind until the same copy is unpacked again. A project whose path contains
// %j, or a placeholder of its sweep, needs --log. A successor's copy has a submitted file even if a predecessor has deleted
// it, and may have a part of a file that an unrelated job was writing in a predecessor's copy.
//
// # Comparing linked files
//
// A submission compares up to 2,000 linked files with those on each machine, and at most 200 in one directory. It
// compares the contents of files of up to 16 KiB, and the sizes and times of larger ones. It skips environments and
// caches, and the remaining links once their names add up to 1,500 bytes.
package projectcopy
