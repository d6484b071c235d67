//! Has no code. Every crate depends on this one, so that cargo compiles each library with one set of features.
