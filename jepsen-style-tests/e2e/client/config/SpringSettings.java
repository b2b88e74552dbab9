// Prints the settings that Spring Boot binds. Each line of the input has files and active profiles,
// with a space between the two lists.
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.TreeMap;
import org.springframework.boot.context.config.ConfigDataEnvironmentPostProcessor;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.logging.LoggingSystem;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.StandardEnvironment;

public class SpringSettings {
  public record Shop(String db, String port, String maxSize, List<String> origins, TreeMap<String, String> levels) {}

  public static void main(String[] arguments) {
    LoggingSystem.get(SpringSettings.class.getClassLoader()).beforeInitialize();  // silences the log
    for (Scanner input = new Scanner(System.in); input.hasNextLine();) {
      String[] words = input.nextLine().split(" ", -1);
      StandardEnvironment environment = new StandardEnvironment();
      environment.getPropertySources().addFirst(new MapPropertySource("input",
          Map.of("spring.config.location", words[0], "spring.profiles.active", words[1])));
      ConfigDataEnvironmentPostProcessor.applyTo(environment);
      System.out.println(Binder.get(environment).bindOrCreate("shop", Shop.class));
    }
  }
}
