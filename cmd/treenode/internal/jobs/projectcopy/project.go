package projectcopy

// ProjectAround returns the project that a copy would be taken of, or the working directory itself if it cannot be copied.
// The directory's path must be free of symbolic links.
func ProjectAround(workDir string) string {
	project, err := findProject(workDir)
	if err != nil {
		return workDir
	}
	return project
}
