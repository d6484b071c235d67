upstream-fails: {}
internals: {}
