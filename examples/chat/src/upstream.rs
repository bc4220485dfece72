//! A stand-in for a language model. Replace it by a streaming request to a real one.

use quorate::durable::{Effect, EffectError, Progress, StreamingEffect};

/// Takes a question, and reports the words of its answer.
pub static ANSWER: StreamingEffect<String, String> = Effect::new("answer").streaming();

/// Answers slowly, after the words that earlier attempts have saved.
pub async fn answer(question: String, words: Progress<String>) -> Result<(), EffectError> {
    let text = format!("You asked: {question} I am only a stand-in, but I answer word by word.");
    for word in text.split_inclusive(' ').skip(words.saved().len()) {
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        words.send(word.to_owned()).await?;
    }
    Ok(())
}
