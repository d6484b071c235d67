//! Unoptimized code has larger stack frames, so the limits on nesting are also tried on the binary under test.

use anyhow::Result;

use crate::user::User;

#[test]
fn deeply_nested_input_overflows_no_stack() -> Result<()> {
    let user = User::new()?;
    std::fs::write(
        user.path("script"),
        [include_str!("../assertions.sh"), include_str!("nesting.sh")].concat(),
    )?;
    user.run("balsa sandbox -- bash script").map(drop)
}
