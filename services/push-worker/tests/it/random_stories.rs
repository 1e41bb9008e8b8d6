//! Checks the rules of delivery against a model (docs/design/delivery.md#the-model).
//!
//! Each seed gives a story. A story that breaks a promise is shrunk before it is printed.

use crate::support::model::driver::Driver;
use crate::support::model::reference::Fault;
use crate::support::model::story::{self, Story};
use hooks_testkit::size;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

#[tokio::test]
async fn random_stories_keep_every_promise() {
    let first: u64 = size("HOOKS_TEST_FIRST_SEED", 0);
    let count: u64 = size("HOOKS_TEST_SEEDS", 15);
    let driver = Driver::new().await;

    let mut broken = Vec::new();
    for seed in first..first + count {
        let tree = generate(seed);
        let Err(fault) = driver.play(&tree.current()).await else {
            continue;
        };

        println!("seed {seed} breaks {:?}", fault.promise);
        if !broken.contains(&fault.promise) {
            broken.push(fault.promise);
            let (story, fault) = shrink(&driver, tree, fault).await;
            println!("  {story:?}\n  {}", fault.event);
        }
    }
    assert!(broken.is_empty(), "broken promises: {broken:?}");
}

fn generate(seed: u64) -> impl ValueTree<Value = Story> {
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4));
    let mut runner = TestRunner::new_with_rng(Config::default(), rng);
    story::stories().new_tree(&mut runner).expect("a story")
}

/// Finds a short story that breaks the same promise. proptest's own loop cannot await.
async fn shrink(
    driver: &Driver,
    mut tree: impl ValueTree<Value = Story>,
    fault: Fault,
) -> (Story, Fault) {
    let promise = fault.promise;
    let mut shortest = (tree.current(), fault);

    let mut has_next = tree.simplify();
    while has_next {
        let story = tree.current();
        has_next = match driver.play(&story).await {
            Err(fault) if fault.promise == promise => {
                shortest = (story, fault);
                tree.simplify()
            }
            _ => tree.complicate(),
        };
    }
    shortest
}
